package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// readersOfSettings are the packages that read the user's clusters or registry logins, or that run git, ssh or a builder.
var readersOfSettings = []string{
	"cluster/openssh/sshtest",
	"cluster/operator",
	"cmd/internal/image/buildcontext",
	"cmd/internal/image/builder",
	"cmd/internal/cli",
	"cmd/internal/convert/internal/input",
	"cmd/internal/stacks/promotion",
	"cmd/internal/image/registries",
	"cmd/internal/machines/ssh",
	"hcl/modules",
}

// TestTestsAreIsolated requires an isolated environment in each test binary that links one of readersOfSettings.
//
//tier:long
func TestTestsAreIsolated(t *testing.T) {
	const binaries = `{{if eq .Name "main"}}{{.ImportPath}} {{join .Deps " "}}{{end}}`
	out, err := exec.Command("go", "list", "-test", "-f", binaries, e2e.Root+"/...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	linked := map[string]bool{}
	for line := range strings.Lines(strings.ReplaceAll(string(out), module, "")) {
		packages := strings.Fields(line)
		tested, isTest := strings.CutSuffix(packages[0], ".test")
		for _, reader := range readersOfSettings {
			if !isTest || !slices.Contains(packages, reader) {
				continue
			}
			linked[reader] = true
			if !isolates(t, tested) {
				t.Errorf("the tests of %s could read the user's settings through %s; call testenv.Run in their TestMain", tested, reader)
				break
			}
		}
	}
	for _, reader := range readersOfSettings {
		if !linked[reader] {
			t.Errorf("no test links %s; correct readersOfSettings", reader)
		}
	}
}

var isolatingCall = regexp.MustCompile(`\b(testenv\.Run|e2e\.Main)\(m\)`)

func isolates(t *testing.T, pkg string) bool {
	files, _ := filepath.Glob(filepath.Join(e2e.Root, pkg, "*_test.go"))
	return slices.ContainsFunc(files, func(file string) bool {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return isolatingCall.Match(source)
	})
}
