package repository

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// workloads holds the configurations that the tests with real clusters run.
const workloads = "../clusters/testdata/workloads"

// exampleFlags are what an example cannot be checked without.
var exampleFlags = map[string][]string{
	"backup":          {"--var", "passphrase=a", "--var", "access_key_id=b", "--var", "secret_access_key=c"},
	"patterns-config": {"--var", "api_key=opensesame"},
	"repository":      {"--all"},
	"wordcount":       {"--var", "postgresql_password=a"},
}

// berth runs a command without an environment, and returns its exit code and output.
func berth(t *testing.T, args ...string) (int, string) {
	r := e2e.Run(t.Context(), nil, args...)
	return r.Code, r.Output()
}

// TestExamples: every directory of examples/ is valid, in canonical form, and
// listed in examples/README.md.
func TestExamples(t *testing.T) {
	entries, err := os.ReadDir(filepath.Join(e2e.Root, "examples"))
	if err != nil {
		t.Fatal(err)
	}
	list, err := os.ReadFile(filepath.Join(e2e.Root, "examples", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		t.Run(e.Name(), func(t *testing.T) {
			dir := filepath.Join(e2e.Root, "examples", e.Name())
			if code, out := berth(t, append([]string{"-C", dir, "validate"}, exampleFlags[e.Name()]...)...); code != cli.ExitOK {
				t.Errorf("validate ends with %d:\n%s", code, out)
			}
			if code, out := berth(t, append([]string{"-C", dir, "test"}, exampleFlags[e.Name()]...)...); code != cli.ExitOK {
				t.Errorf("test ends with %d:\n%s", code, out)
			}
			if !strings.Contains(string(list), "]("+e.Name()+"/)") {
				t.Errorf("examples/README.md does not list it")
			}
		})
	}
	if code, out := berth(t, "fmt", "--check", "--diff", "--recursive", filepath.Join(e2e.Root, "examples")); code != cli.ExitOK {
		t.Errorf("fmt --check ends with %d:\n%s", code, out)
	}
}

// TestWorkloads: each configuration that people run is valid, in canonical form, and passes
// its own tests. TestJobsOfProgramsDrill runs some of them.
func TestWorkloads(t *testing.T) {
	entries, err := os.ReadDir(workloads)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		t.Run(e.Name(), func(t *testing.T) {
			dir := filepath.Join(workloads, e.Name())
			if code, out := berth(t, "-C", dir, "validate"); code != cli.ExitOK || strings.Contains(out, "Warning") {
				t.Errorf("validate ends with %d:\n%s", code, out)
			}
			if code, out := berth(t, "-C", dir, "test"); code != cli.ExitOK || strings.Contains(out, "No tests") {
				t.Errorf("test ends with %d:\n%s", code, out)
			}
		})
	}
	if code, out := berth(t, "fmt", "--check", "--diff", "--recursive", workloads); code != cli.ExitOK {
		t.Errorf("fmt --check ends with %d:\n%s", code, out)
	}
}
