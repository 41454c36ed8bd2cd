package planview

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/notation"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

func foldedText(t *testing.T, p *object.Plan) string {
	return viewtest.Harmless(t, "the folded plan", func(w io.Writer) error { return Print(w, p, ForReaders(display.Options{}, false)) })
}

func TestFoldedPlan(t *testing.T) {
	viewtest.Golden(t, "plan-folded.txt", func(w io.Writer) error { return Print(w, viewtest.SamplePlan(), ForReaders(display.Options{}, false)) })
}

func TestWhatIsNeverFolded(t *testing.T) {
	plain, privileged, other := viewtest.Deployment("web:1", 2), viewtest.Deployment("web:1", 2), viewtest.Deployment("web:2", 1)
	plain.Spec.Pod.Containers[0].Command = []string{"first line\nsecond line\n"}
	privileged.Spec.Pod.Containers[0].Privileged = true
	other.Spec.Pod.Containers[0].Name = "renamed"
	grant := &object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: "all"}, Spec: object.GrantSpec{To: []string{"user:*"}, May: "write", Kinds: []string{"secret"}}}
	for _, pair := range [][2]object.Object{{plain, nil}, {plain, other}, {plain, privileged}, {nil, privileged}, {nil, grant}} {
		change := viewtest.Change(1, pair[0], pair[1], viewtest.Says(""))
		change.Address = "module.m." + change.Address
		text := foldedText(t, &object.Plan{Stack: "shop", Changes: []object.PlannedChange{change}})
		for _, f := range object.Compare(pair[0], pair[1]).Fields() {
			for _, value := range []string{notation.Value(f.Before), notation.Value(f.After)} {
				for line := range strings.SplitSeq(strings.Trim(value, `"`), `\n`) {
					if line != "null" && line != "SIGTERM" && !strings.Contains(text, line) {
						t.Errorf("%s lacks %s:\n%s", f.Path, line, text)
					}
				}
			}
		}
	}
}

func TestSummaryFitsOneScreen(t *testing.T) {
	p, long := viewtest.SamplePlan(), strings.Repeat("\x1b[2J\nPlan: 界 ", 100)
	p.Cluster = "5f2c"
	source := object.SourceChange{Stack: "shop", From: long, To: long, Compared: true, AddedCount: 900, RemovedCount: 900, UncommittedCount: 900}
	for i := range 50 {
		commit := object.GitCommit{ID: fmt.Sprint(i), Subject: long}
		source.Added = append(source.Added, commit)
		source.Removed = append(source.Removed, commit)
		source.Uncommitted = append(source.Uncommitted, fmt.Sprint(i, long))
		p.Forecast.Data = append(p.Forecast.Data, object.DataChange{What: object.DataDestroyed})
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: fmt.Sprint("Problem ", i%10), Detail: long})
	}
	p.SourceChanges = []object.SourceChange{source}
	rows := strings.Split(foldedText(t, p), "\n")
	screen := strings.Join(rows[len(rows)-30:], "\n")
	for _, want := range []string{"Cluster:", "Removes:", "900 not committed", "will be destroyed with", "Problem 0", "Problem 9", "\nPlan:"} {
		if strings.Count(screen, want) != 1 {
			t.Errorf("%q is not on the screen once:\n%s", want, screen)
		}
	}
	for _, row := range rows {
		if display.Cells(row) > widestPlan {
			t.Errorf("too wide: %s", row)
		}
	}
}
