package scripts

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

var repositoryExample = filepath.Join(e2e.Root, "examples", "repository")

// TestPipelinesAgree checks that the jobs for GitHub and GitLab run the same commands.
// testdata/repository.txtar runs those of GitHub.
func TestPipelinesAgree(t *testing.T) {
	github, gitlab := githubJobs(t), gitlabJobs(t)
	delete(github, "sweep") // GitLab also stops the environments of merge requests with conflicts
	if len(github) == 0 || !reflect.DeepEqual(github, gitlab) {
		t.Errorf("the jobs differ:\nGitHub: %q\nGitLab: %q", github, gitlab)
	}
}

// TestPipelinesInstallBerth checks that every job installs a pinned version, with the Go that go.mod requires.
func TestPipelinesInstallBerth(t *testing.T) {
	const install = `GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"`
	module := readExample(t, "../../go.mod")
	if regexp.MustCompile(`(?m)^(replace|exclude) `).Match(module) {
		t.Error("go install refuses a module with replace or exclude directives")
	}
	goVersion := string(regexp.MustCompile(`(?m)^go (\S+)`).FindSubmatch(module)[1])
	for _, file := range append(workflowFiles(t), "../ci/berth.yml") {
		for name, job := range readWorkflow(t, file).Jobs {
			i := slices.IndexFunc(job.Steps, func(s workflowStep) bool { return s.Run == install })
			if i < 1 || job.Steps[i-1].With["go-version"] != goVersion {
				t.Errorf("the job %s of %s must set up Go %s, and then run: %s", name, file, goVersion, install)
			}
		}
	}
	gitlab := string(readExample(t, ".gitlab-ci.yml"))
	if !strings.Contains(gitlab, "image: golang:"+goVersion+"\n") || strings.Count(gitlab, install) != strings.Count(gitlab, "before_script:") {
		t.Errorf(".gitlab-ci.yml must use the image golang:%s, and run: %s", goVersion, install)
	}
}

// readWorkflow reads a workflow, which must start for every change, and never for pull_request_target.
func readWorkflow(t *testing.T, file string) workflow {
	var flow struct {
		workflow
		On map[string]json.RawMessage `json:"true"` // "on" is a boolean in YAML 1.1
	}
	if err := unmarshalYAML(readExample(t, file), &flow); err != nil || len(flow.On) == 0 {
		t.Fatalf("cannot read the triggers of %s: %v", file, err)
	}
	for event, filter := range flow.On {
		if event == "pull_request_target" || strings.Contains(string(filter), `"paths`) {
			t.Errorf("%s has the trigger %s: %s", file, event, filter)
		}
	}
	return flow.workflow
}

func workflowFiles(t *testing.T) []string {
	files, err := fs.Glob(os.DirFS(repositoryExample), ".github/workflows/*")
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func githubJobs(t *testing.T) map[string][]string {
	jobs := map[string][]string{}
	for _, file := range workflowFiles(t) {
		for name, job := range readWorkflow(t, file).Jobs {
			var commands []string
			for _, step := range job.Steps {
				commands = append(commands, step.Run)
			}
			jobs[name] = berthCalls(t, "github", commands)
		}
	}
	return jobs
}

func gitlabJobs(t *testing.T) map[string][]string {
	var pipeline map[string]struct {
		Rules       []struct{ Changes json.RawMessage }
		Script      []string
		AfterScript []string `json:"after_script"`
	}
	if err := unmarshalYAML(readExample(t, ".gitlab-ci.yml"), &pipeline); err != nil {
		t.Fatal(err)
	}
	jobs := map[string][]string{}
	for name, job := range pipeline {
		for _, rule := range job.Rules {
			if rule.Changes != nil {
				t.Errorf("the job %s starts only after changes to %s", name, rule.Changes)
			}
		}
		if len(job.Script) > 0 {
			jobs[name] = berthCalls(t, "gitlab", slices.Concat(job.Script, job.AfterScript))
		}
	}
	return jobs
}

var scriptName = regexp.MustCompile(`ci/\S+`)

// berthCalls returns the commands that run berth or a script, without the name of the forge.
func berthCalls(t *testing.T, forge string, commands []string) (calls []string) {
	for _, command := range commands {
		scripts := scriptName.FindAllString(command, -1)
		for _, script := range scripts {
			if info, err := os.Stat(filepath.Join(repositoryExample, script)); err != nil || info.Mode()&0o100 == 0 {
				t.Errorf("%s runs %s, which is missing or not executable", forge, script)
			}
		}
		if len(scripts) > 0 || strings.Contains(command, "berth ") {
			calls = append(calls, strings.ReplaceAll(command, forge, "FORGE"))
		}
	}
	return calls
}

func readExample(t *testing.T, name string) []byte {
	text, err := os.ReadFile(filepath.Join(repositoryExample, name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}
