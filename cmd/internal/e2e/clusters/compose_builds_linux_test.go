package clusters

import (
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/docker/go-units"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// composeEdit is a change of the source of a built image, which follows the last stage.
type composeEdit struct {
	script    string // It runs in the project's directory.
	request   composeRequest
	answer    string
	untouched string // a service with another built image
}

// editSource checks that berth apply alone releases an edit, with a small upload.
func (p *convertedProject) editSource(t *testing.T) {
	edit := p.project.edit
	before := p.pods(t)[edit.untouched].Name
	p.here().must(t, "sh", "-ec", edit.script)
	out := p.here().must(t, "sh", "-c", "berth -C berth apply --auto-approve --var release=2 2>&1")
	uploads := regexp.MustCompile(`Uploaded ([\d.]+) ?([KMG]?)\w* of .*`).FindAllStringSubmatch(out, -1)
	if len(uploads) != 1 {
		t.Fatalf("the apply must upload one image:\n%s", out)
	}
	t.Log(uploads[0][0])
	if size, err := units.RAMInBytes(uploads[0][1] + uploads[0][2]); err != nil || size >= 100_000 {
		t.Error("the upload must have less than 100 kB")
	}
	if _, err := awaitAnswer(t, p, edit.request, len(composeStages)-1, edit.answer, time.Now().Add(e2e.Patience)); err != nil {
		t.Error(err)
	}
	if after := p.pods(t)[edit.untouched].Name; after != before || after == "" {
		t.Errorf("the pod of %s has changed from %q to %q", edit.untouched, before, after)
	}
}

// testBuilder runs the test of package builder with this Docker.
func (d *dockerDaemon) testBuilder(t *testing.T) {
	here := commandEnv{e2e.Root, slices.Concat(os.Environ(), d.env), d.ctx}
	out := here.must(t, "go", "test", "-vet=off", "-count=1", "-v", "./cmd/internal/image/builder", "-run=^TestRealBuilder$", "-own-builder")
	t.Log(regexp.MustCompile(`(PASS|SKIP): \S+`).FindAllString(out, -1))
}
