package convert

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

var update = flag.Bool("update", false, "write the expected results")

// project writes files into a directory named shop, and returns it. Scripts are executable.
func project(t testing.TB, files ...txtar.File) string {
	dir := filepath.Join(t.TempDir(), "shop")
	for _, f := range files {
		name, mode := filepath.Join(dir, f.Name), os.FileMode(0o644)
		if strings.HasSuffix(name, ".sh") {
			mode = 0o755
		}
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, f.Data, mode); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func file(name, text string) txtar.File { return txtar.File{Name: name, Data: []byte(text)} }

func convert(t testing.TB, dir string) *Result {
	t.Helper()
	r, diags := Convert(t.Context(), Options{Paths: []string{dir}, Out: filepath.Join(dir, "berth")})
	if diags.HasErrors() {
		t.Fatal(diags)
	}
	return r
}

// load writes and evaluates a result.
func load(t testing.TB, r *Result, vars ...hcl.VarArgument) *hcl.Configuration {
	t.Helper()
	out := t.TempDir()
	if _, err := r.Write(out, false); err != nil {
		t.Fatal(err)
	}
	checkFormatted(t, r)
	cfg, diags := hcl.Load(out, hcl.Options{Unset: true, Vars: vars})
	if diags.HasErrors() {
		t.Fatalf("%v\n%s", diags, r.Files[0].Data)
	}
	return cfg
}

func checkFormatted(t rapid.TB, r *Result) {
	t.Helper()
	for _, f := range r.Files {
		if !f.IsHCL() {
			continue
		}
		if formatted, diags := hcl.FormatSource(f.Path, f.Data); diags.HasErrors() || !bytes.Equal(formatted, f.Data) {
			t.Errorf("%s is not formatted: %v\n%s", f.Path, diags, cmp.Diff(string(f.Data), string(formatted)))
		}
	}
}

func objects[T object.Object](cfg *hcl.Configuration) []T {
	var out []T
	for _, d := range cfg.Objects {
		if o, ok := d.Object.(T); ok {
			out = append(out, o)
		}
	}
	return out
}

// TestExamples converts the files of each testdata/*.txtar, and compares the result with its files below
// want/. The notes are the comments of main.hcl. -update writes them again.
func TestExamples(t *testing.T) {
	names, _ := filepath.Glob("testdata/*.txtar")
	for _, name := range names {
		t.Run(filepath.Base(name), func(t *testing.T) {
			a, err := txtar.ParseFile(name)
			if err != nil {
				t.Fatal(err)
			}
			want := txtar.Format(a)
			a.Files = slices.DeleteFunc(a.Files, func(f txtar.File) bool { return strings.HasPrefix(f.Name, "want/") })
			r := convert(t, project(t, a.Files...))
			var comments []byte
			for _, f := range r.Files {
				if !utf8.Valid(f.Data) {
					a.Files = append(a.Files, txtar.File{Name: "want/" + f.Path, Data: fmt.Appendf(nil, "%q", f.Data)})
				} else if f.Path != "main.berthtest.hcl" {
					a.Files = append(a.Files, txtar.File{Name: "want/" + f.Path, Data: f.Data})
				}
				comments = append(comments, f.Data...)
			}
			if got := txtar.Format(a); *update {
				if err := os.WriteFile(name, got, 0o644); err != nil {
					t.Fatal(err)
				}
			} else if !bytes.Equal(got, want) {
				t.Errorf("the result differs (-want +got):\n%s", cmp.Diff(string(want), string(got)))
			}
			for _, n := range r.Notes {
				if start := fmt.Sprintf("# %s %s:%d:", strings.ToUpper(string(n.Kind)), n.File, n.Line); n.Path != "" && !bytes.Contains(comments, []byte(start)) {
					t.Errorf("no comment has the note %v", n)
				}
			}
			load(t, r)
			inputs := slices.DeleteFunc(a.Files, func(f txtar.File) bool { return strings.HasPrefix(f.Name, "want/") })
			if again := convert(t, project(t, inputs...)); !reflect.DeepEqual(r, again) {
				t.Errorf("a second conversion differs:\n%s", cmp.Diff(r, again))
			}
		})
	}
}

func TestComposeFileOfTheEnvironment(t *testing.T) {
	r := convert(t, project(t, file(".env", "COMPOSE_FILE=compose.yaml:live.yaml\n"), file("compose.yaml", service),
		file("compose.override.yaml", "services: {web: {image: development}}"), file("live.yaml", "services: {web: {image: live}}")))
	if image := objects[*object.Deployment](load(t, r))[0].Spec.Pod.Containers[0].Image; image != "live" {
		t.Errorf("the image is %s", image)
	}
}

func TestGenericNamesAreNoStacks(t *testing.T) {
	if r := convert(t, filepath.Join(project(t, file("deploy/k8s/all.yaml", manifest)), "deploy/k8s")); r.Stack != "shop" {
		t.Errorf("the stack is %s", r.Stack)
	}
}

// TestPasswordsThatStayAreReported has passwords in places from which they cannot be moved.
func TestPasswordsThatStayAreReported(t *testing.T) {
	r := convert(t, project(t, file("init.sql", "SELECT 1;\nALTER USER web PASSWORD 'known-value';\n"), file("redis.conf", "requirepass other\n"),
		file("compose.yaml", service+"    environment: {DB_PASSWORD: known-value, DB_PASSWORD_FILE: /run/a}\n    command: [redis-cli, -a, third]\n"+
			"    volumes: [./init.sql:/init.sql:ro, ./redis.conf:/redis.conf:ro]\n")))
	var got []string
	for _, n := range r.Notes[2:] { // The first notes are about restarts and the unread image.
		lines := strings.Split(string(r.Files[slices.Index(r.Paths(), n.File)].Data), "\n")
		got = append(got, strings.Join(strings.Fields(lines[n.Line-1]), " "))
	}
	if want := []string{"ALTER USER web PASSWORD 'known-value';", "requirepass other", `args = ["redis-cli", "-a", "third"]`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWriteAfterAKill(t *testing.T) {
	out := project(t, file(temporary, "half"))
	if _, err := convert(t, project(t, file("compose.yaml", service))).Write(out, false); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(out, temporary)); err == nil {
		t.Error("the file of the killed run is still there")
	}
}
