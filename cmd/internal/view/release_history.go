package view

import (
	"cmp"
	"io"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks/release"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Releases prints the history of an environment, newest first. A revert shows in the phase of what it has reverted.
func Releases(w io.Writer, entries []release.Entry, o display.Options) error {
	numbers := map[uint64]string{}
	for i := range entries {
		if e := &entries[i]; e.Number > 0 {
			numbers[e.Index] = strconv.Itoa(e.Number)
		}
	}
	rows := [][]string{{"RELEASE", "CAUSE", "PHASE", "COMMIT", "AUTHOR", "TIME", "REVISIONS"}}
	subjectOf := map[string]string{} // by commit
	for i := range entries {
		for _, r := range entries[i].Revisions {
			if r.Spec.Source.Subject != "" {
				subjectOf[r.Spec.Source.Commit] = subjectCell(r)
			}
		}
	}
	if len(subjectOf) > 0 {
		rows[0] = append(rows[0], "SUBJECT")
	}
	for i := range entries {
		e := &entries[i]
		if e.Cause == object.CauseRevert {
			continue
		}
		cause, phase, reason := e.Cause, string(e.Phase), ""
		if to := numbers[e.ReturnsTo]; to != "" {
			cause += " to " + to
		}
		if e.Partial {
			cause += " (partial)"
		}
		var revisions []string
		for _, r := range e.Revisions {
			revisions, reason = append(revisions, r.Name), cmp.Or(reason, r.Status.Reason)
		}
		if reason != "" {
			phase += " (" + reason + ")"
		}
		row := []string{cmp.Or(numbers[e.Index], "-"), cause, phase, cmp.Or(phrase.Cut(e.Commit(), 12), "-"), e.Author,
			e.Time.UTC().Format(time.DateTime), phrase.FirstNames(revisions, 4)}
		if len(subjectOf) > 0 {
			row = append(row, cmp.Or(subjectOf[e.Commit()], "-"))
		}
		rows = append(rows, row)
	}
	p := display.NewPrinter(w, o)
	p.Columns(rows)
	return p.Err()
}
