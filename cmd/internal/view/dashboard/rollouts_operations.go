package dashboard

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// operation adds the card of a workload that rolls without a revision, after a restart or another
// operation.
func (x *cardSet) operation(d object.Workload) {
	rollout, _ := d.Rollout()
	st, m := rollout.Status, d.Head()
	if r := x.Newest[m.Stack]; r != nil && !r.Status.Phase.Final() || st.Phase == object.RolloutStable || st.Phase == "" {
		return // its revision shows it, or there is no rollout
	}
	c := rolloutCard{Title: survey.Called(d.Ref()), Phase: string(st.Phase), Health: healthStarting, At: st.Since.UnixMilli(), Took: phrase.Duration(x.Now.Sub(st.Since).Truncate(time.Second))}
	if m.ChangedWhy != "" && object.Person(m.ChangedBy) {
		c.Changed = display.OneLine(m.ChangedWhy + " by " + m.ChangedBy + ", " + x.Ago(m.ChangedAt) + " ago")
	}
	change := object.RevisionChange{Op: object.OpUpdate, Ref: d.Ref(), Wave: 1}
	r := &object.Revision{Spec: object.RevisionSpec{Changes: []object.RevisionChange{change}}, Status: object.RevisionStatus{Phase: object.RevisionRunning, Wave: 1, Opened: []object.Ref{d.Ref()}}}
	for _, s := range progress.States(r, x.with(d), nil, x.Now) {
		if s.Phase == progress.Failed {
			c.Health = healthFailing
		}
		c.Waves = []rolloutWave{{Rows: []rolloutRow{x.row(r, &s)}}}
	}
	x.cards["rollout/"+d.Ref().String()] = c
}

// with returns a workload with its replica sets and pods.
func (x *cardSet) with(d object.Workload) []object.Object {
	out := []object.Object{d}
	for _, p := range x.Pods[d.Ref()] {
		out = append(out, p)
		if set := x.ByRef[p.Owner]; set != nil && p.Owner != d.Ref() {
			out = append(out, set)
		}
	}
	return out
}
