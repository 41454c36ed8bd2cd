package scripts

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestExampleInstallsBerth checks that every job of examples/ci installs a pinned version, with the Go that go.mod requires.
// The jobs name no patch release, so that they get the security fixes of Go.
func TestExampleInstallsBerth(t *testing.T) {
	const install = `GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"`
	module := readFromRoot(t, "go.mod")
	if regexp.MustCompile(`(?m)^(replace|exclude) `).Match(module) {
		t.Error("go install refuses a module with replace or exclude directives")
	}
	goVersion := string(regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindSubmatch(module)[1])
	for name, job := range readWorkflow(t, "examples/ci/berth.yml").Jobs {
		i := slices.IndexFunc(job.Steps, func(s workflowStep) bool { return s.Run == install })
		if i < 1 || job.Steps[i-1].With["go-version"] != goVersion {
			t.Errorf("the job %s must set up Go %s, and then run: %s", name, goVersion, install)
		}
	}
}

// readWorkflow reads a workflow, which must start for every change, and never for pull_request_target.
func readWorkflow(t *testing.T, file string) workflow {
	var flow struct {
		workflow
		On map[string]json.RawMessage `json:"true"` // "on" is a boolean in YAML 1.1
	}
	if err := unmarshalYAML(readFromRoot(t, file), &flow); err != nil || len(flow.On) == 0 {
		t.Fatalf("cannot read the triggers of %s: %v", file, err)
	}
	for event, filter := range flow.On {
		if event == "pull_request_target" || strings.Contains(string(filter), `"paths`) {
			t.Errorf("%s has the trigger %s: %s", file, event, filter)
		}
	}
	return flow.workflow
}

func readFromRoot(t *testing.T, name string) []byte {
	text, err := os.ReadFile(filepath.Join(e2e.Root, name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}
