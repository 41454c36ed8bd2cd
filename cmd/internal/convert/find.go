package convert

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/compose"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
	"github.com/berthdev/berth/cmd/internal/convert/internal/kubernetes"
)

// sources is the input, in one of the two formats.
type sources struct {
	shown string // its name in the result
	name  string // for the stack; empty if the input has none
	dir   string // that of the first Compose file, or the first directory of manifests

	names     map[string]string // of the files, by their paths
	compose   []compose.File
	manifests []*input.Node
	skipped   []*input.Node // files of a directory that are in neither format
}

// composeNames are the names under which Compose finds its file, in the order in which it looks.
var composeNames = []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}

func read(o Options) (*sources, error) {
	s := &sources{names: map[string]string{}}
	var shown []string
	for _, name := range o.Paths {
		path := name
		if !filepath.IsAbs(path) {
			path = filepath.Join(o.Dir, name)
		}
		path, err := filepath.Abs(path)
		if err != nil {
			return nil, err
		}
		shown = append(shown, filepath.Base(path))
		switch info, statErr := os.Stat(path); {
		case name == "-":
			shown[len(shown)-1] = "standard input"
			err = s.addStream(o, path)
		case statErr == nil && info.IsDir():
			s.name, err = nameOf(path), s.addDirectory(path)
		default:
			if statErr == nil && info.Mode().IsRegular() {
				s.name = nameOf(path)
			}
			err = s.addFile(path, filepath.Base(path), true)
		}
		if err != nil {
			return nil, err
		}
	}
	s.shown = strings.Join(shown, ", ")
	if len(s.compose) > 0 && len(o.Paths) == 1 && o.Paths[0] != "-" {
		s.shown = s.compose[0].Name
	}
	if len(s.compose) > 0 && len(s.manifests) > 0 {
		return nil, s.manifests[0].Errorf("Two formats", "This is a Kubernetes manifest, and %s is a Compose file. Name the files of one format.", s.compose[0].Name)
	}
	return s, nil
}

// genericName matches the names of files and directories that many applications have. As the name of a
// stack, one of them would let an application replace another.
var genericName = regexp.MustCompile(`(?i)^(manifests?|all|apps?|install|deploy(ments?)?|k8s|kube(rnetes)?|rendered|export|base|overlays?|prod(uction)?|staging|dev|berth|out(put)?|config|ya?ml|resources|infra)$`)

// nameOf returns the name of the application at a path: the last element that is not generic.
func nameOf(path string) string {
	name := filepath.Base(path)
	if isYAMLName(name) {
		name = strings.TrimSuffix(name, filepath.Ext(name))
	}
	if parent := filepath.Dir(path); genericName.MatchString(name) && parent != path && filepath.Dir(parent) != parent {
		return nameOf(parent)
	}
	return name
}

func (s *sources) addStream(o Options, path string) error {
	const name = "stdin"
	text, err := input.ReadText(o.Stdin, name)
	if err != nil {
		return err
	}
	f, err := input.Parse(text, name)
	if err != nil {
		return err
	}
	return s.add(f, path, true)
}

func (s *sources) addFile(path, name string, named bool) error {
	f, err := input.Open(path, name)
	if err != nil {
		return err
	}
	s.names[path] = name
	return s.add(f, path, named)
}

// add adds a file by its content. A file that the user has named must be in one of the formats.
func (s *sources) add(f *input.File, path string, named bool) error {
	switch {
	case slices.ContainsFunc(f.Documents, kubernetes.IsManifest):
		s.manifests = append(s.manifests, f.Documents...)
	case slices.ContainsFunc(f.Documents, compose.IsProject) || named && len(s.compose) > 0 && len(f.Documents) > 0:
		if len(s.compose) == 0 {
			s.dir = filepath.Dir(path)
		} else if !named {
			return f.Documents[0].Errorf("Several Compose files", "Name the files that belong together, the overrides last: berth convert %s %s", s.compose[0].Name, f.Name)
		}
		s.compose = append(s.compose, compose.File{File: f, Path: path})
	case len(f.Documents) == 0 && named:
		return &input.Error{Summary: "Empty input", File: f.Name, Detail: f.Name + " has no content. If a command wrote it, check that the command succeeded."}
	case named:
		return f.Documents[0].Errorf("Unknown format", "A Compose file has the key services, and a Kubernetes manifest has the keys apiVersion and kind. This file has neither.")
	case len(f.Documents) > 0:
		s.skipped = append(s.skipped, f.Documents[0])
	}
	return nil
}

func exists(dir string, names ...string) string {
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.Mode().IsRegular() {
			return name
		}
	}
	return ""
}

// addDirectory adds the Compose file of a directory with its override, or else all manifests below it
// that are not part of an earlier result.
func (s *sources) addDirectory(dir string) error {
	if names := composeFiles(dir); len(names) > 0 {
		for _, name := range names {
			path := name
			if !filepath.IsAbs(name) {
				path = filepath.Join(dir, name)
			}
			if err := s.addFile(path, name, true); err != nil {
				return err
			}
		}
		return nil
	}
	s.dir = cmp.Or(s.dir, dir)
	before := len(s.compose) + len(s.manifests)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		name := filepath.ToSlash(strings.TrimPrefix(path, dir+string(filepath.Separator)))
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != dir && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules" || exists(path, draft.MainFile) != ""):
			return fs.SkipDir
		case d.IsDir() && exists(path, "Chart.yaml") != "":
			return input.HelmError(filepath.Join(filepath.Base(path), "Chart.yaml"), 0)
		case d.IsDir() || !isYAMLName(path) || exists(filepath.Dir(path), d.Name()) == "":
			return nil
		case strings.HasPrefix(d.Name(), "kustomization."):
			return kubernetes.KustomizeError(name, 0)
		}
		return s.addFile(path, name, false)
	})
	if err == nil && len(s.compose)+len(s.manifests) == before {
		err = &input.Error{Summary: "Nothing to convert", Detail: fmt.Sprintf("The directory %s has no Compose file and no Kubernetes manifest.", filepath.Base(dir))}
	}
	return err
}

var composeFileSetting = regexp.MustCompile(`(?m)^\s*(?:export\s+)?COMPOSE_FILE\s*=\s*["']?([^"'\s#]+)`)

// composeFiles returns the files that Compose reads in a directory.
func composeFiles(dir string) []string {
	env, _ := input.OpenText(filepath.Join(dir, ".env"), ".env") // a mistake in it is reported later
	if m := composeFileSetting.FindSubmatch(env); m != nil {
		return strings.FieldsFunc(string(m[1]), func(r rune) bool { return r == ':' || r == ';' || r == ',' })
	}
	name := exists(dir, composeNames...)
	if name == "" {
		return nil
	}
	base := strings.TrimSuffix(name, filepath.Ext(name)) + ".override"
	return strings.Fields(name + " " + exists(dir, base+".yaml", base+".yml"))
}

func isYAMLName(name string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name)))
}

// maxSniffed bounds the files that Suggestion reads.
const maxSniffed = 20

// Suggestion returns a sentence with the command that converts what a directory has, or "" if it has nothing
// that can be converted.
func Suggestion(dir string) string {
	const out = " --out berth"
	switch name := exists(dir, composeNames...); {
	case name != "":
		return "To translate " + name + ", run: berth convert ." + out
	case exists(dir, "Chart.yaml") != "":
		return "To translate this Helm chart, run: helm template NAME . | berth convert -" + out
	case exists(dir, "kustomization.yaml", "kustomization.yml") != "":
		return "To translate this kustomization, run: kustomize build . | berth convert -" + out
	}
	entries, _ := os.ReadDir(dir)
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !isYAMLName(e.Name()) || exists(dir, e.Name()) == "" })
	for _, e := range entries[:min(len(entries), maxSniffed)] {
		s := sources{names: map[string]string{}}
		if err := s.addFile(filepath.Join(dir, e.Name()), e.Name(), false); err == nil && len(s.compose)+len(s.manifests) > 0 {
			return "To translate " + e.Name() + ", run: berth convert ." + out
		}
	}
	return ""
}
