package scaffold

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/image/dockerfile"
)

const maxDockerfile = 128 << 10

// FindDockerfile returns the name of a directory's Dockerfile, or "" if it has none.
func FindDockerfile(dir string) string {
	entries, _ := os.ReadDir(dir) // a listing has the real spelling, also if the file system ignores case
	for _, name := range []string{"Dockerfile", "dockerfile", "Containerfile"} {
		listed := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == name })
		if info, err := os.Stat(filepath.Join(dir, name)); listed && err == nil && info.Mode().IsRegular() {
			return name
		}
	}
	return ""
}

// Stage is what a stage of a Dockerfile declares, or inherits from earlier stages. Base images are not read.
type Stage struct {
	HasVolume bool
	exposed   []string
	args, env map[string]string
}

// ReadDockerfile returns the final stage of a Dockerfile.
func ReadDockerfile(path string) (*Stage, error) {
	if info, err := os.Stat(path); err == nil && info.Size() > maxDockerfile {
		return nil, invalid(path+" is larger than 128 KiB", "Check that it is a Dockerfile.")
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Plain(data)
	if err != nil {
		// Builders accept comments in any encoding.
		text = []byte(strings.ToValidUTF8(string(data), "?"))
	}
	stage := finalStage(string(text))
	if stage == nil {
		return nil, invalid(path+" has no FROM instruction", "Check that it is a Dockerfile, and that it is saved as UTF-8.")
	}
	return stage, nil
}

// finalStage returns nil if there is no stage.
func finalStage(text string) *Stage {
	global := newStage(nil) // has the arguments before the first FROM
	named := map[string]*Stage{}
	stage := global
	for _, in := range dockerfile.Instructions(text) {
		switch in.Name {
		case "FROM":
			base := strings.ToLower(global.expand(in.Words[0]))
			stage = newStage(named[base])
			if len(in.Words) == 3 { // BASE AS NAME
				named[strings.ToLower(in.Words[2])] = stage
			}
		case "ARG":
			for _, word := range in.Words {
				name, value, _ := strings.Cut(word, "=")
				stage.args[name] = cmp.Or(stage.expand(value), global.args[name], stage.args[name])
			}
		case "ENV":
			stage.setEnv(in.Words)
		case "EXPOSE":
			for _, word := range in.Words {
				stage.exposed = append(stage.exposed, strings.Fields(cmp.Or(stage.expand(word), word))...)
			}
		case "VOLUME":
			stage.HasVolume = true
		}
	}
	if stage == global {
		return nil
	}
	return stage
}

func newStage(base *Stage) *Stage {
	if base == nil {
		return &Stage{args: map[string]string{}, env: map[string]string{}}
	}
	return &Stage{HasVolume: base.HasVolume, exposed: slices.Clone(base.exposed), args: maps.Clone(base.args), env: maps.Clone(base.env)}
}

func (s *Stage) setEnv(words []string) {
	if !strings.Contains(words[0], "=") { // ENV NAME VALUE
		words = []string{words[0] + "=" + strings.Join(words[1:], " ")}
	}
	values := map[string]string{} // the assignments of one instruction do not see each other
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		values[name] = s.expand(value)
	}
	maps.Copy(s.env, values)
}

var unquote = strings.NewReplacer(`"`, "", "'", "")

// expand removes quotation marks, and replaces $NAME, ${NAME} and ${NAME:-DEFAULT}. Values that are too long for a port or
// the name of a stage count as unknown.
func (s *Stage) expand(word string) string {
	const maxValue = 256
	value := os.Expand(unquote.Replace(word), func(reference string) string {
		name, fallback, _ := strings.Cut(reference, "-")
		name = strings.TrimSuffix(name, ":")
		return cmp.Or(s.env[name], s.args[name], fallback)
	})
	if len(value) > maxValue {
		return ""
	}
	return value
}

// Port returns the port for plain HTTP, or an error unless the stage exposes exactly one candidate.
func (s *Stage) Port() (int, error) {
	const hint = "Name the port on which the application serves HTTP, such as --port 8080."
	var ports []int
	for _, word := range s.exposed {
		number, protocol, _ := strings.Cut(strings.ToLower(word), "/")
		if protocol == "udp" || protocol == "sctp" {
			continue
		}
		port, err := strconv.ParseUint(number, 10, 16)
		if err != nil || port == 0 {
			return 0, invalid(fmt.Sprintf("the Dockerfile exposes %q, which is not a port number", word), hint)
		}
		isHTTPS := port == 443 || port == 8443
		if !isHTTPS && !slices.Contains(ports, int(port)) {
			ports = append(ports, int(port))
		}
	}
	switch len(ports) {
	case 0:
		return 0, invalid("the final stage of the Dockerfile has no EXPOSE instruction with a port for HTTP", hint)
	case 1:
		return ports[0], nil
	}
	return 0, invalid(fmt.Sprintf("the Dockerfile exposes several ports, such as %d and %d", ports[0], ports[1]), hint)
}
