package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
)

// mark is a revision on the charts.
type mark struct {
	ID    string    `json:"id"`
	Label string    `json:"label"`
	Text  string    `json:"text"`
	At    time.Time `json:"at"`
	Share float64   `json:"share"` // of the width of a chart
}

// releases returns the revisions of the subject's stacks within a series, the newest first. It includes those that have
// changed only other objects, because a secret or a migration can break a site too.
func (s *Subject) releases(x *series) (marks []mark) {
	stacks := map[string]bool{}
	for _, ref := range append([]object.Ref{s.Of}, s.Workloads...) {
		if o := s.survey.ByRef[ref]; o != nil {
			stacks[o.Head().Stack] = true
		}
	}
	for stack := range stacks {
		for _, r := range s.survey.History(stack) {
			if r.Spec.Time.After(x.from) {
				marks = append(marks, s.markOf(r, x))
			}
		}
	}
	slices.SortFunc(marks, func(a, b mark) int { return cmp.Or(b.At.Compare(a.At), strings.Compare(a.ID, b.ID)) })
	return marks
}

func (s *Subject) markOf(r *object.Revision, x *series) mark {
	text := fmt.Sprintf("%s Revision %d of %s", s.survey.Clock(r.Spec.Time), r.Spec.Number, r.Spec.Stack)
	if release := r.Spec.Release; release.Number > 0 {
		text += fmt.Sprintf(" (release %d of %s)", release.Number, release.Environment)
	}
	text += ": " + s.survey.DescribeRevision(r)
	if setback := survey.Setbacks[r.Status.Phase]; setback != "" {
		text += "; it " + setback
	}
	return mark{ID: r.Name, Label: strconv.Itoa(r.Spec.Number), Text: text, At: r.Spec.Time.UTC(), Share: min(1, x.share(r.Spec.Time))}
}
