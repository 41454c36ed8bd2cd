package problem

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// revision adds the problem of a revision that has failed, unless another apply has followed.
func (x *finder) revision(r *object.Revision) {
	newest, phase := x.Newest[r.Spec.Stack], r.Status.Phase
	switch {
	case newest == r && monitor.RevisionStopped(r):
		x.failure(r)
	case phase == object.RevisionReverting || monitor.RevertIsCurrent(r, newest):
		if cause := x.ReleaseOf(r).Cause; cause.Status.Phase == object.RevisionReverting || cause.Status.Phase == object.RevisionReverted {
			x.failure(cause)
		}
	}
}

// failure adds the problem of a revision that failed, with its result. Its workloads then have no
// problems of their own, see isCovered.
func (x *finder) failure(r *object.Revision) {
	d, st := progress.Failure(r), &r.Status
	t := Problem{Health: Failing, Rank: rankFailing, Title: d.Summary, Why: cmp.Or(st.Message, st.Reason), Log: st.LastLog,
		Changed: "The change: " + x.DescribeRevision(r), Fields: changedFields(x.change(r, st.Object)), Look: x.command("show revision %d --stack %s", r.Spec.Number, r.Spec.Stack)}
	if survey.InNamespace(st.Object) != "" {
		t.Title += " (" + survey.Called(st.Object) + ")"
	}
	var of object.Workload // the workload that failed, if it rolls
	if st.Object.Kind.Rolls() {
		of, _ = x.ByRef[st.Object].(object.Workload)
	}
	began := cmp.Or(st.Since, r.Spec.Time)
	if of != nil {
		rollout, _ := of.Rollout()
		began = cmp.Or(rollout.Status.Progress, began)
	}
	x.since(&t, cmp.Or(st.Ended, began))
	switch st.Phase {
	case object.RevisionReverted:
		if x.Now.Sub(st.Ended) > monitor.RevertNotice {
			return
		}
		t.Health, t.Rank, t.Why, t.Reverted = Stopping, rankKnown, d.Detail, true
		t.Since = x.Ago(st.Ended) + " ago, at " + x.Clock(st.Ended)
	case object.RevisionReverting:
		t.Health, t.Rank, t.Reverted = Starting, rankKnown, true
	case object.RevisionPaused, object.RevisionFailed:
		if st.Reason == object.ReasonInconclusive && of != nil {
			t.Health, t.Rank = Pending, rankWaits
			t.Ways = x.decisions(of)
			break
		}
		t.Ways = x.rollback(r.Spec.Stack)
		if r.RollsInSequence() {
			t.Ways = []Way{{"Revert all its stacks", x.command("rollout abort --stack %s", r.Spec.Stack)}}
		}
		if st.Reason == object.ReasonDataMoved {
			t.Ways = nil
		}
		if of != nil {
			x.harm(&t, of.Ref())
			t.Ways = append(t.Ways, x.onward(of)...)
		}
	}
	t.Past, t.Delay = t.Reverted, Immediately
	x.describeRelease(&t, r)
	x.add(r.Ref().String(), t)
}

// stuckAfter is how much longer than planned a revision may run before that is a problem.
const stuckAfter = 5 * time.Minute

// stuck adds the problem of a running revision that is long overdue. It adds none if one of the
// revision's objects has a problem already, such as a rollout that waits for a person.
func (x *finder) stuck(r *object.Revision) {
	began := cmp.Or(r.Status.Since, r.Spec.Time) // of the open wave
	if r.Status.Phase != object.RevisionRunning || x.Now.Sub(began) < r.Spec.Duration.D()+stuckAfter {
		return
	}
	if slices.ContainsFunc(r.Spec.Changes, func(c object.RevisionChange) bool { return x.has(c.Ref) }) {
		return
	}
	t := Problem{Health: Pending, Rank: rankWaits, Title: fmt.Sprintf("Revision %d of %s is taking much longer than planned", r.Spec.Number, r.Spec.Stack),
		Why: r.Status.Message, Changed: "The change: " + x.DescribeRevision(r), Look: x.command("why %s", r.Ref()),
		Ways: []Way{{"Revert it", x.command("rollout abort --stack %s", r.Spec.Stack)}}}
	var open []string
	for i := range r.Spec.Changes {
		if c := &r.Spec.Changes[i]; c.Wave == r.Status.Wave {
			open = append(open, c.Title()+survey.InNamespace(c.Ref))
		}
	}
	if t.Why == "" && len(open) > 0 {
		t.Why = "Its current wave changes " + phrase.FirstNames(open, 12) + "."
	}
	x.since(&t, began)
	x.add(r.Ref().String(), t)
}

// isCovered reports whether the problem of a stack's revision already covers an object.
func (x *finder) isCovered(stack string, of object.Ref) bool {
	r := x.Newest[stack]
	if r == nil {
		return false
	}
	if r.Spec.Cause == "revert" && !r.Status.Phase.Final() { // the revision that it reverts
		if i := slices.IndexFunc(x.History(stack), func(o *object.Revision) bool { return o.Status.RevertedBy == r.Spec.Number }); i >= 0 {
			r = x.History(stack)[i]
		}
	}
	switch r.Status.Phase {
	case object.RevisionPaused, object.RevisionFailed, object.RevisionReverting:
		return r.Status.Object == of
	}
	return false
}

// onward returns the commands that continue a stopped rollout.
func (x *finder) onward(d object.Workload) []Way {
	r, _ := d.Rollout()
	switch {
	case *r.Paused:
		return []Way{{"Continue", x.command("rollout resume %s", d.Ref())}}
	case r.Status.Reason == object.ReasonPromise:
		return []Way{{"Continue anyway, with fewer ready pods", x.command("rollout resume %s", d.Ref())}}
	case object.Retry(d.Clone().(object.Workload)) == nil:
		return []Way{{"Retry", x.command("rollout retry %s", d.Ref())}}
	}
	return nil
}

// decisions returns the commands for a rollout that waits for a decision.
func (x *finder) decisions(d object.Workload) []Way {
	var out []Way
	if object.Promote(d.Clone().(object.Workload)) == nil {
		does := "Continue"
		if r, _ := d.Rollout(); !r.Status.Canary.Waits {
			does = "Skip the check"
		}
		out = append(out, Way{does, x.command("rollout promote %s", d.Ref())})
	}
	return append(out, x.abort(d)...)
}

// abort returns the command that aborts the rollout of a new version, if that is possible.
func (x *finder) abort(d object.Workload) []Way {
	if object.Abort(d.Clone().(object.Workload)) == nil {
		return []Way{{"Abort the new version", x.command("rollout abort %s", d.Ref())}}
	}
	return nil
}

// describeRelease turns the problem of the revision that has stopped a release into that of the whole release.
func (x *finder) describeRelease(t *Problem, r *object.Revision) {
	a := x.ReleaseOf(r)
	if a.Cause != r || a.Title() == "" {
		return
	}
	t.Title, t.Why = a.Title()+" "+survey.Setbacks[a.Phase()], "Cause: "+a.Culprit()+".\n"+t.Why
	if len(a.Revisions) > 1 {
		t.Why += "\nIts stacks: " + phrase.FirstNames(a.Stacks(), 12) + "."
	}
}
