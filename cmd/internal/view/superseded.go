package view

import (
	"fmt"
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// mostLosses is the number of lost changes that are named. The JSON has all of them.
const mostLosses = 20

// Shortfall prints why a revision has not carried out all its changes.
func Shortfall(w io.Writer, rev *object.Revision, end outcome.Outcome, o display.Options) error {
	p := display.NewPrinter(w, o)
	printShortfall(p, rev, end)
	return p.Err()
}

func printShortfall(p *display.Printer, rev *object.Revision, end outcome.Outcome) {
	if paused := end.WaitsFor; paused != nil {
		p.Line(fmt.Sprintf("Revision %d of %s waits for revision %d of %s, which is part of the same release and is paused.", rev.Spec.Number, rev.Spec.Stack, paused.Spec.Number, paused.Spec.Stack))
		progress.PrintFailure(p, paused)
		return
	}
	next := end.Successor
	if next == nil {
		progress.PrintFailure(p, rev)
		return
	}
	d := object.Diagnostic{Severity: object.SeverityError, Summary: fmt.Sprintf("Revision %d of %s was superseded before it was complete", rev.Spec.Number, rev.Spec.Stack)}
	if len(end.Lost) == 0 {
		d.Detail = phrase.Capital(SuccessorName(next)) + ", took over its changes and did not become healthy."
		p.Diagnostic(d)
		if next.Revision != nil {
			progress.PrintFailure(p, next.Revision)
		}
		return
	}
	lines := []string{phrase.Capital(SuccessorName(next)) + ", took over, and these changes were not carried out:"}
	for _, x := range end.Lost[:min(len(end.Lost), mostLosses)] {
		switch {
		case x.Ref.IsZero():
			lines = append(lines, fmt.Sprintf("  the changes of wave %d, which you may not read: dropped, unless that revision makes them too", x.Wave))
		case x.How == outcome.Dropped:
			lines = append(lines, "  "+x.Address+": dropped before it was written")
		default:
			lines = append(lines, "  "+x.Address+": replaced by another change")
		}
	}
	if n := len(end.Lost) - mostLosses; n > 0 {
		lines = append(lines, "  … and "+phrase.Plural(n, "more change"))
	}
	d.Detail = strings.Join(append(lines, "To see what is still missing, run: berth plan"), "\n")
	p.Diagnostic(d)
}

// SuccessorName returns "revision 3, by ann". A sentence continues after it with a comma.
func SuccessorName(s *outcome.Successor) string {
	if s.Revision == nil {
		return fmt.Sprintf("revision %d, which you may not read", s.Number)
	}
	return fmt.Sprintf("revision %d, by %s", s.Number, s.Author)
}

// AppliedBefore returns a sentence that says as which revision a plan was applied, and how that ended.
func AppliedBefore(rev *object.Revision, end outcome.Outcome) string {
	how := "completed"
	switch end.State {
	case outcome.Reverted:
		how = "failed and was reverted"
	case outcome.Failed:
		how = "failed and could not be reverted"
	case outcome.Superseded:
		how = "was superseded by " + SuccessorName(end.Successor) + ", before it was complete"
	}
	if end.Successor == nil && rev.Status.Message != "" {
		how += ": " + strings.TrimSuffix(rev.Status.Message, ".")
	}
	return fmt.Sprintf("This plan was applied as revision %d of %s, which %s.", rev.Spec.Number, rev.Spec.Stack, how)
}
