package view

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

var revisionColumns = []column{
	col("CAUSE", func(o *object.Revision, _ time.Time) string {
		if o.Spec.Target > 0 {
			return fmt.Sprintf("%s to %d", o.Spec.Cause, o.Spec.Target)
		}
		return o.Spec.Cause
	}),
	col("PHASE", func(o *object.Revision, _ time.Time) string {
		s := string(o.Status.Phase)
		if o.Status.Phase == object.RevisionRunning && o.Spec.Waves > 0 {
			switch s += fmt.Sprintf(" (wave %d of %d)", max(1, o.Status.Wave), o.Spec.Waves); {
			case !o.Status.Rolled.IsZero() && o.Spec.Parallelism > 0:
				s = "complete (waits for other stacks)"
			case o.Status.Wave == 0 && o.Spec.Parallelism > 0:
				s = "waiting (for its turn)"
			case !o.Status.Rolled.IsZero() && o.Spec.Sequence.Next != "":
				s = "complete (before " + o.Spec.Sequence.Next + ")"
			case o.Status.Wave == 0 && o.Spec.Sequence.Previous != "":
				s = "waiting (after " + o.Spec.Sequence.Previous + ")"
			}
		}
		if o.Status.Reason != "" {
			s += " (" + o.Status.Reason + ")"
		}
		return s
	}),
	col("CHANGES", func(o *object.Revision, _ time.Time) string {
		var add, change, destroy int
		for _, c := range o.Spec.Changes {
			switch c.Op {
			case object.OpCreate:
				add++
			case object.OpUpdate:
				change++
			case object.OpDelete:
				destroy++
			}
		}
		return fmt.Sprintf("+%d ~%d -%d", add, change, destroy)
	}),
	col("AUTHOR", func(o *object.Revision, _ time.Time) string { return o.Spec.Author }),
	col("COMMIT", func(o *object.Revision, _ time.Time) string { return phrase.Cut(o.Spec.Source.Commit, 12) }),
	col("TIME", func(o *object.Revision, _ time.Time) string {
		if o.Spec.Time.IsZero() {
			return ""
		}
		return o.Spec.Time.UTC().Format("2006-01-02 15:04:05")
	}),
	col("TOOK", func(o *object.Revision, _ time.Time) string {
		if o.Status.Ended.IsZero() || o.Spec.Time.IsZero() {
			return ""
		}
		return phrase.Duration(o.Status.Ended.Sub(o.Spec.Time))
	}),
	col("PLAN", func(o *object.Revision, _ time.Time) string { return progress.AccuracyInBrief(o) }),
}

// History prints the revisions of a stack, newest first.
func History(w io.Writer, list []*object.Revision, o display.Options) error {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b *object.Revision) int { return b.Spec.Number - a.Spec.Number })
	p := display.NewPrinter(w, o)
	if len(list) == 0 {
		p.Line("No revisions found.")
		return p.Err()
	}
	rows := [][]string{{"REVISION"}}
	for _, c := range revisionColumns {
		rows[0] = append(rows[0], c.title)
	}
	reasons := slices.ContainsFunc(list, func(r *object.Revision) bool { return r.Spec.Why != "" })
	if reasons {
		rows[0] = append(rows[0], "REASON")
	}
	sequences := slices.ContainsFunc(list, func(r *object.Revision) bool { return !r.Spec.Sequence.IsZero() })
	if sequences {
		rows[0] = append(rows[0], "SEQUENCE")
	}
	subjects := slices.ContainsFunc(list, func(r *object.Revision) bool { return r.Spec.Source.Subject != "" })
	if subjects {
		rows[0] = append(rows[0], "SUBJECT")
	}
	for _, r := range list {
		row := []string{strconv.Itoa(r.Spec.Number)}
		for _, c := range revisionColumns {
			s := c.cell(r, time.Time{})
			if s == "" {
				s = "-"
			}
			row = append(row, s)
		}
		if reasons {
			row = append(row, cmp.Or(display.OneLine(r.Spec.Why), "-"))
		}
		if sequences {
			row = append(row, cmp.Or(r.Spec.Sequence.First, "-"))
		}
		if subjects {
			row = append(row, subjectCell(r))
		}
		rows = append(rows, row)
	}
	p.Columns(rows)
	return p.Err()
}

// subjectCell returns the subject of a revision's commit. It is the last column, so that the others keep their positions.
func subjectCell(r *object.Revision) string {
	const most = 60
	subject := cmp.Or(display.Abridge(r.Spec.Source.Subject, most), "-")
	if strings.HasSuffix(r.Spec.Source.Commit, "-dirty") {
		subject += " (with uncommitted files)"
	}
	return subject
}
