package manual

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/policy"
)

const root = "../../../.."

// pages returns the Markdown files of the project, relative to its root.
func pages(t *testing.T) (paths []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != "." && (d.Name()[0] == '.' || path == "bin" || path == "dist" || d.Name() == "testdata") {
			return fs.SkipDir
		}
		if filepath.Ext(path) == ".md" {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil || len(paths) < 30 {
		t.Fatalf("found %d pages: %v", len(paths), err)
	}
	return paths
}

// TestSnippets checks all HCL of the documentation as berth validate does.
func TestSnippets(t *testing.T) {
	found := 0
	for _, page := range pages(t) {
		blocks, err := Read(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		var directories [][]Block
		for _, b := range blocks {
			switch {
			case b.Language != "hcl" && !b.Has("file"):
			case b.Has("continued") && len(directories) > 0:
				directories[len(directories)-1] = append(directories[len(directories)-1], b)
			default:
				directories = append(directories, []Block{b})
			}
		}
		found += len(directories)
		t.Run(filepath.Base(page), func(t *testing.T) {
			for _, files := range directories {
				for _, problem := range validate(t, files) {
					t.Errorf("%s:%d: %s", page, files[0].Line, problem)
				}
			}
		})
	}
	if found < 30 {
		t.Errorf("found only %d snippets", found)
	}
}

func TestWrongSnippetsAreFound(t *testing.T) {
	for _, b := range []Block{
		{Text: `volume "tmp" { empty_dir {} }`},
		{Text: `deployment "web" { replicas = 2 }`},
		{Text: `imag = "app:1"`, Options: map[string]string{"in": "container"}},
		{Text: `rule "r" {}`, Options: map[string]string{"file": "a.policy.hcl"}},
		{Text: `run "r" { colour = 1 }`, Options: map[string]string{"file": "a" + hcl.TestSuffix}},
		{Text: `a = = 1`, Options: map[string]string{"file": "a.hclvars"}},
	} {
		if b.Language = "hcl"; len(validate(t, []Block{b})) == 0 {
			t.Errorf("this passes: %s", b.Text)
		}
	}
}

// complete returns a fragment with the blocks around it, and with what they require.
func complete(fragment, in string) string {
	const container = "container \"main\" {\nimage = \"app:1\"\n}\n"
	switch {
	case in == "":
		return fragment
	case in == "postgresql":
		return "module \"example\" {\nsource = \"berth:postgresql\"\npassword = \"example\"\n" + fragment + "}\n"
	case in == "container" && !strings.Contains("\n"+fragment, "\nimage "):
		return complete(fragment+"image = \"app:1\"\n", in)
	case in == "container":
		return complete("container \"main\" {\n"+fragment+"}\n", "pod")
	case in == "pod" && !strings.Contains(fragment, `container "`):
		return complete(fragment+container, in)
	case in == "pod":
		return complete("pod {\n"+fragment+"}\n", "deployment")
	case object.Kind(in).HasPods() && !strings.Contains("\n"+fragment, "\npod {"):
		fragment += "pod {\n" + container + "}\n"
	}
	return fmt.Sprintf("%s \"example\" {\n%s}\n", in, fragment)
}

// writeApplication writes a Dockerfile, and the configuration that berth init creates for it.
func writeApplication(t *testing.T, dir string) {
	t.Helper()
	files, err := scaffold.Application{Name: "shop", Dockerfile: "Dockerfile", Port: 8000}.Files()
	if err != nil {
		t.Fatal(err)
	}
	if err := scaffold.Write(dir, files); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// writeCall writes the file that berth init --with adds.
func writeCall(t *testing.T, dir, name string) {
	t.Helper()
	module, findErr := scaffold.FindModule(name)
	files, err := scaffold.ModuleFiles([]scaffold.Module{module}, "", scaffold.Server{})
	if err := cmp.Or(findErr, err, scaffold.Write(dir, files)); err != nil {
		t.Fatal(err)
	}
}

// validate writes blocks to a directory, and returns what is wrong with them.
func validate(t *testing.T, blocks []Block) (problems []string) {
	t.Helper()
	dir, loads := filepath.Join(t.TempDir(), "shop"), false
	var found object.Diagnostics
	for i, b := range blocks {
		b.Text = strings.ReplaceAll(b.Text, versionPlaceholder, "1.2.3")
		name, text := cmp.Or(b.Options["file"], fmt.Sprintf("block%d.hcl", i+1)), []byte(complete(b.Text, b.Options["in"]))
		path := filepath.Join(dir, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600)); err != nil {
			t.Fatal(err)
		}
		if b.Options["after"] == "init" {
			writeApplication(t, dir)
		}
		if b.Has("with") {
			writeCall(t, dir, b.Options["with"])
		}
		if b.Language != "hcl" {
			continue
		}
		if _, diags := hcl.ParseNative(text, name); diags.HasErrors() {
			return []string{diags.Error()}
		}
		switch {
		case strings.HasSuffix(name, hcl.PolicySuffix):
			_, diags := policy.Compile("example", name, text)
			found = append(found, diags...)
		case strings.HasSuffix(name, hcl.TestSuffix):
			_, diags := hcl.ReadTests(dir, hcl.Options{})
			found = append(found, diags...)
		case filepath.Dir(name) == "." && filepath.Ext(name) == ".hcl" && name != hcl.LockFile:
			loads = true
		}
	}
	if loads {
		shipped := func(source string) (hcl.Fetched, error) {
			module := filepath.Join(root, "cmd/internal/scaffold/modules", strings.TrimPrefix(source, "berth:"))
			return hcl.Fetched{Root: module, Dir: module, Trusted: true}, nil
		}
		diags := hcl.Check(dir, hcl.Options{Modules: shipped, Now: time.Unix(0, 0), Unset: true})
		found = append(found, diags...)
	}
	for _, d := range found {
		if d.Severity == object.SeverityError {
			problems = append(problems, d.Summary+": "+d.Detail)
		}
	}
	return problems
}
