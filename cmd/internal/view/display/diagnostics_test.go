package display

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

func TestDiagnostics(t *testing.T) {
	diags := object.Diagnostics{
		{Severity: object.SeverityError, Summary: "Unsupported argument", Detail: "A deployment has no attribute \"replcas\". Did you mean \"replicas\"?", Address: "deployment.web",
			Range: &object.Range{File: "main.hcl", Start: object.Position{Line: 12, Column: 3}, End: object.Position{Line: 12, Column: 10}}, Snippet: "  replcas = 4"},
		{Severity: object.SeverityError, Summary: "Missing unit", Detail: "512 has no unit; write for example \"512Mi\" (1 Mi = 1024 × 1024 bytes)", Address: "deployment.web", Path: `pod.container["web"].resources.memory`},
		{Severity: object.SeverityWarning, Summary: "Resource targeting is in effect", Detail: "The plan may not include all changes of the configuration. Plan again without --target when this is done."},
	}
	viewtest.Golden(t, "diagnostics.txt", func(w io.Writer) error { return Diagnostics(w, diags, Options{}) })
	viewtest.Golden(t, "diagnostics-tty.txt", func(w io.Writer) error { return Diagnostics(w, diags, Options{TTY: true, Color: true, Width: 60}) })
	viewtest.Golden(t, "diagnostics.json", func(w io.Writer) error { return DiagnosticsJSON(w, diags) })
	stale := &object.Error{Code: object.CodeStale, Ref: viewtest.Ref(object.KindDeployment, "web"), Message: "has changed since the plan was made", Hint: "Plan again.", By: "admin", At: viewtest.Now}
	viewtest.Golden(t, "error.txt", func(w io.Writer) error { return Error(w, fmt.Errorf("apply: %w", stale), Options{TTY: true}) })
	viewtest.Golden(t, "error-plain.txt", func(w io.Writer) error { return Error(w, errors.New("no such file"), Options{}) })
	viewtest.Golden(t, "error.json", func(w io.Writer) error { return ErrorJSON(w, stale) })
}
