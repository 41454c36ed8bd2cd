package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// patience is how long a pod without an error may take to become ready again.
const patience = 15 * time.Second

// rolling adds the problem of a workload that lacks pods or waits for a decision.
func (x *finder) rolling(d object.Workload) {
	x.autoscaling(d)
	if x.isCovered(d.Head().Stack, d.Ref()) {
		return
	}
	rollout, _ := d.Rollout()
	st := rollout.Status
	stopped := st.Phase == object.RolloutFailed || st.Phase == object.RolloutPaused
	waits := st.Canary != nil && st.Canary.Waits
	if stopped || waits {
		x.decide(d)
		return
	}
	var pods []*object.Pod
	for _, p := range x.Pods[d.Ref()] {
		// A rollout evaluates the pods of its new version itself, and reverts it.
		if fresh := st.Phase == object.RolloutProgressing && st.Set != st.Proven && survey.VersionOf(p) == st.Set; !fresh {
			pods = append(pods, p)
		}
	}
	want, _ := d.Pods()
	x.lacking(d, pods, st.Ready, want)
}

func (x *finder) replicaSet(o *object.ReplicaSet) {
	if !x.isCovered(o.Stack, o.Ref()) && !x.rolls(o.Stack, o.Ref()) {
		x.lacking(o, x.Pods[o.Ref()], o.Status.Ready, o.Spec.Replicas)
	}
}

// barePod adds the problem of a pod without an owner, which has no replacement.
func (x *finder) barePod(p *object.Pod) {
	if p.Status.Ready || p.Status.Phase == object.PodSucceeded || x.isCovered(p.Stack, p.Ref()) || x.rolls(p.Stack, p.Ref()) {
		return
	}
	if n, ok := x.ByRef[object.Ref{Kind: object.KindNode, Name: p.Spec.Node}].(*object.Node); ok && n.Status.Condition != object.NodeReady && p.Returns() {
		return // the problem of the node covers it
	}
	x.lacking(p, []*object.Pod{p}, 0, 1)
}

// rolls reports whether a running revision changes an object.
func (x *finder) rolls(stack string, of object.Ref) bool {
	r := x.Newest[stack]
	return r != nil && r.Status.Phase == object.RevisionRunning && slices.ContainsFunc(r.Spec.Changes, func(c object.RevisionChange) bool { return c.Ref == of })
}

// lacking adds the problem of a workload with too few ready pods or with a crash loop. The pods of
// a crash loop are ready for moments, so their problem would otherwise come and go.
func (x *finder) lacking(o object.Object, pods []*object.Pod, ready, want int) {
	loops := false
	pods = slices.DeleteFunc(slices.Clone(pods), func(p *object.Pod) bool {
		replaced := p.StandsBy() || p.Status.Phase == object.PodLost && !p.Returns()
		if p.Spec.Stop || p.ForCheck() || p.Status.Phase == object.PodSucceeded || replaced {
			return true
		}
		if x.looping(p) {
			loops = true
			return false
		}
		return p.Status.Ready || x.mayBecomeReady(p)
	})
	if ready >= want && !loops {
		return
	}
	if len(pods) == 0 {
		x.uncreated(o, ready, want)
		return
	}
	slices.SortFunc(pods, func(a, b *object.Pod) int {
		return cmp.Or(a.Status.Since.Compare(b.Status.Since), strings.Compare(a.Name, b.Name))
	})
	worst, why := troubles(pods)
	_, bare := o.(*object.Pod)
	t := Problem{Health: Failing, Rank: rankFailing, Why: why, subject: survey.Called(o.Ref()), sort: "workloads lack ready pods: " + cmp.Or(worst.Status.Reason, "not ready")}
	x.since(&t, worst.Status.Since)
	switch {
	case loops:
		t.Title, t.sort = survey.Called(o.Ref())+" is in a crash loop", "workloads are in a crash loop"
		if !bare {
			t.Why = fmt.Sprintf("%d of %s ready\n%s", ready, phrase.Plural(want, "pod"), why)
		}
		t.At, t.Since = 0, "" // pods do not record their first crash
	case bare && worst.Terminal():
		t.Title = survey.Called(o.Ref()) + " does not run"
	case bare:
		t.Title = survey.Called(o.Ref()) + " is not ready"
	default:
		t.Title = fmt.Sprintf("%s has %d of %s ready", survey.Called(o.Ref()), ready, phrase.Plural(want, "pod"))
	}
	for _, c := range worst.Status.Containers {
		if len(c.LastLog) > 0 {
			t.Log = c.LastLog
		}
	}
	x.harm(&t, o.Ref())
	if !loops {
		t.cause = x.outageBehind(pods)
	}
	if t.cause == "" {
		x.addLastChange(&t, o, worst.Status.Since, worst.Status.Reason)
	}
	if mayBeSlow := !loops && worst.Status.Reason == "" && ready > 0; mayBeSlow {
		t.Delay = slowStartDelay
	}
	if worst.Holds() {
		t.Ways = []Way{{"If " + worst.Spec.Node + " is permanently off: start " + worst.Name + " on another node", x.command("%s", x.giveUpCommand(worst.Spec.Node))}}
	}
	t.Look = x.command("describe %s", worst.Ref())
	if worst.Spec.Node == "" {
		t.Look = x.command("why %s", worst.Ref()) // it shows why each node was rejected
	}
	x.add(o.Ref().String(), t)
}

// uncreated adds the problem of a workload whose missing pods cannot be created, for example because
// of a quota.
func (x *finder) uncreated(o object.Object, ready, want int) {
	if x.refusals == nil {
		x.refusals = map[object.Ref]string{}
		for _, maker := range x.Objects {
			if w, ok := maker.(object.Workload); ok {
				if wanted, have := w.Pods(); have.LastFailure != "" && have.Ready < wanted {
					x.refusals[cmp.Or(w.Head().Owner, w.Ref())] = have.LastFailure
				}
			}
		}
	}
	if why := x.refusals[o.Ref()]; why != "" && len(x.Pods[o.Ref()]) < want {
		x.add(o.Ref().String(), Problem{Health: Failing, Rank: rankFailing, Title: fmt.Sprintf("%s has %d of %s ready", survey.Called(o.Ref()), ready, phrase.Plural(want, "pod")),
			Why: why, Look: x.command("describe %s", o.Ref()), subject: survey.Called(o.Ref()), sort: "workloads cannot create pods"})
	}
}

// looping reports whether a container of the pod is in a crash loop, even if it runs just now.
func (x *finder) looping(p *object.Pod) bool {
	if p.Status.Reason == object.ReasonCrashLoop {
		return true
	}
	return slices.ContainsFunc(p.Status.Containers, func(c object.ContainerStatus) bool {
		return c.Restarts >= 3 && len(c.LastLog) > 0 && x.Now.Sub(c.Started) < time.Minute
	})
}

// mayBecomeReady reports whether a pod may still become ready by itself: it has no error, and it or
// a container has just started.
func (x *finder) mayBecomeReady(p *object.Pod) bool {
	if p.Status.Reason != "" {
		return false
	}
	changed := p.Status.Since
	for _, c := range p.Status.Containers {
		for _, at := range []time.Time{c.Started, c.Finished} {
			if at.After(changed) {
				changed = at
			}
		}
	}
	return x.Now.Sub(changed) < patience
}

// troubles returns the pod with the most frequent error, and a text with each error. The pods are
// sorted by the start of their errors.
func troubles(pods []*object.Pod) (*object.Pod, string) {
	by := map[string][]*object.Pod{}
	for _, p := range pods {
		by[p.Status.Reason] = append(by[p.Status.Reason], p)
	}
	reasons := slices.Sorted(maps.Keys(by))
	slices.SortStableFunc(reasons, func(a, b string) int {
		if (a == "") != (b == "") { // a reason before none
			return strings.Compare(b, a)
		}
		return len(by[b]) - len(by[a])
	})
	var lines []string
	for _, r := range reasons {
		p := by[r][0]
		where := " on " + p.Spec.Node
		if p.Spec.Node == "" {
			where = ""
		}
		line := p.Name + where + ": " + cmp.Or(progress.PodTrouble(p), upNow(p))
		if n := len(by[r]); n > 1 {
			line = fmt.Sprintf("%s like %s", phrase.Plural(n, "pod"), line)
		}
		lines = append(lines, line)
	}
	return by[reasons[0]][0], strings.Join(lines, "\n")
}

// upNow returns the state of a pod without an error.
func upNow(p *object.Pod) string {
	n := 0
	for _, c := range p.Status.Containers {
		n += c.Restarts
	}
	text := view.PodStatus(p)
	if !p.Status.Ready {
		text += ", but not ready"
	}
	if n > 0 {
		text += ", after " + phrase.Plural(n, "restart")
	}
	return text
}

// decide adds the problem of a rollout that waits for a decision.
func (x *finder) decide(d object.Workload) {
	rollout, _ := d.Rollout()
	st := rollout.Status
	t := Problem{Health: Pending, Rank: rankWaits, Log: st.LastLog, Look: x.command("why %s", d.Ref())}
	began := st.Progress
	var parts []string
	if step := progress.StepText(d); step != "" {
		parts = append(parts, step)
	}
	parts = append(parts, progress.CountsText(d))
	switch {
	case *rollout.Paused:
		t.Title, began = "The rollout of "+survey.Called(d.Ref())+" is paused on request", d.Head().ChangedAt
		t.Ways = append(x.onward(d), x.abort(d)...)
		t.Deliberate = true
	case st.Reason == object.ReasonInconclusive:
		t.Title = "The rollout of " + survey.Called(d.Ref()) + " is paused: a check is inconclusive"
		t.Ways = x.decisions(d)
	case st.Phase == object.RolloutFailed || st.Phase == object.RolloutPaused:
		t.Title, t.Health, t.Rank = "The rollout of "+survey.Called(d.Ref())+" failed", Failing, rankFailing
		if st.Reason == object.ReasonPromise {
			t.Title = "The rollout of " + survey.Called(d.Ref()) + " is paused at the minimum availability of its plan"
		}
		t.Ways = append(x.abort(d), x.onward(d)...)
		x.harm(&t, d.Ref())
	default:
		t.Title, began = "The rollout of "+survey.Called(d.Ref())+" waits for you", cmp.Or(st.Canary.Since, began)
		t.Deliberate = true
		t.Ways = x.decisions(d)
	}
	if st.Message != "" {
		parts = append([]string{st.Message}, parts...)
	}
	t.Why = strings.Join(parts, "\n")
	x.since(&t, began)
	ways := t.Ways
	x.addLastChange(&t, d, time.Time{}, "")
	t.Ways = ways
	x.add(d.Ref().String(), t)
}
