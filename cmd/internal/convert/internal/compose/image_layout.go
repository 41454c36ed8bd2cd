package compose

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"github.com/berthdev/berth/cmd/internal/image/dockerfile"
)

// imageLayout is where a stage of a Dockerfile puts the files of its context. Paths with variables or wildcards match nothing.
type imageLayout struct {
	workdir string
	copies  []copied
	ignored []string // the patterns of the ignore file
}

// copied is one source of a COPY or ADD.
type copied struct {
	from, to      string
	intoDirectory bool
}

var jsonPunctuation = strings.NewReplacer(`"`, " ", "[", " ", "]", " ", ",", " ")

// readLayout returns the layout of the image that a service builds. It is empty if the Dockerfile cannot be read.
func readLayout(s *service, context string) imageLayout {
	file := under(context, cmp.Or(s.Get("build", "dockerfile").Peek(), "Dockerfile"))
	layout := stageLayout(smallText(file), s.Get("build", "target").Peek())
	rules := cmp.Or(smallText(file+".dockerignore"), smallText(under(context, ".dockerignore")), smallText(under(context, ".containerignore")))
	layout.ignored, _ = ignorefile.ReadAll(strings.NewReader(rules)) // The build reports an invalid file.
	return layout
}

// smallText returns the content of a regular file, or "" if it is too large or cannot be read.
func smallText(name string) string {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() > maxFilesSize {
		return ""
	}
	data, _ := os.ReadFile(name)
	return string(data)
}

// stageLayout returns the layout of the target stage, or of the last one.
func stageLayout(text, target string) imageLayout {
	stage, named := &imageLayout{}, map[string]*imageLayout{}
	for _, in := range dockerfile.Instructions(text) {
		words := strings.Fields(jsonPunctuation.Replace(strings.Join(in.Words, " ")))
		if len(words) == 0 || slices.Contains(in.Flags, "--from") || slices.Contains(in.Flags, "--exclude") {
			continue
		}
		last := words[len(words)-1]
		switch in.Name {
		case "FROM":
			base := cmp.Or(named[strings.ToLower(words[0])], &imageLayout{workdir: "/"})
			stage = &imageLayout{workdir: base.workdir, copies: slices.Clip(base.copies)}
			if len(words) == 3 { // BASE AS NAME
				named[strings.ToLower(last)] = stage
			}
		case "WORKDIR":
			stage.workdir = stage.resolve(last)
		case "COPY", "ADD":
			for _, from := range words[:len(words)-1] {
				stage.copies = append(stage.copies, copied{path.Join("/", from), stage.resolve(last), last == "." || strings.HasSuffix(last, "/")})
			}
		}
	}
	return *cmp.Or(named[strings.ToLower(target)], stage)
}

func (l *imageLayout) resolve(name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(l.workdir, name)
}

// has reports whether the image has a path of its context at the target of a mount.
func (l *imageLayout) has(source string, m *mount) bool {
	if ignored, _ := patternmatcher.MatchesOrParentMatches(source, l.ignored); ignored {
		return false
	}
	isFile := m.files != nil && !m.files.directory
	return slices.ContainsFunc(l.copies, func(x copied) bool {
		rest, ok := pathWithin(x.from, path.Join("/", source))
		if rest == "." && isFile && x.intoDirectory {
			rest = path.Base(source)
		}
		return ok && path.Join(x.to, rest) == m.target
	})
}
