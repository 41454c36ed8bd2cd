package reconcile

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Uptime returns the cluster's record of outages, nil if there is none yet.
func Uptime(v *state.Snapshot) *object.Uptime {
	o, _ := state.Find[*object.Uptime](v, object.Ref{Kind: object.KindUptime, Name: object.UptimeName})
	return o
}

// DeadlineAfter returns the time d after since, not counting outages.
func (w *Work) DeadlineAfter(since time.Time, d time.Duration) time.Time {
	return Uptime(w.State).Deadline(since, d, w.Now)
}

// StartDeadlineAfter is DeadlineAfter for something that has to start in that time: after a long
// outage it has the whole of d again.
func (w *Work) StartDeadlineAfter(since time.Time, d time.Duration) time.Time {
	o := Uptime(w.State)
	return o.Deadline(o.Resumed(since), d, w.Now)
}

// Latest returns the later of two times.
func Latest(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// ProgressDeadline returns when a workload has failed that has made no progress since a time. The time in which its
// pods wait for other steps of the plan, or for downloads that progress, does not count. The workload may be nil.
func (w *Work) ProgressDeadline(of object.Workload, since time.Time, limit time.Duration) time.Time {
	end := w.StartDeadlineAfter(since, limit)
	if w.Now.Before(end) || of == nil {
		return end
	}
	pods := slices.Collect(w.State.PodsFor(of.Ref()))
	if p, ok := of.(*object.Pod); ok {
		pods = append(pods, p)
	}
	held := slices.ContainsFunc(pods, func(p *object.Pod) bool {
		return p.Spec.Node == "" && !p.Spec.Stop && p.CreatedAt.Before(end) && (p.Status.Wait == object.WaitTurn || p.Spec.Nominated != "")
	})
	for _, p := range pods { // pods that are created again and again must not extend it
		if held && p.Spec.Node != "" && !p.CreatedAt.Before(end) { // a replacement during a long wait has yet to use its time
			since = Latest(since, p.CreatedAt)
		}
		if p.Spec.Node != "" && !p.Spec.Stop && p.CreatedAt.Before(end) {
			since = Latest(since, Latest(p.Spec.Waited, p.Status.Downloaded))
			if p.Status.Download != nil && p.Status.Reason == "" { // its node aborts a download that stalls
				return w.Now.Add(RetryDelay)
			}
		}
	}
	since = Latest(since, w.quotaHeldUntil(of, pods))
	if w.State.IsHeldBack(of) {
		rev, ok := w.State.NewestRevision(of.Head().Stack)
		for other := range w.State.Awaiting(of.Ref()) {
			rev, ok = state.Find[*object.Revision](w.State, other)
		}
		if ok {
			since = Latest(since, w.State.PlanProgress(rev, w.Now))
		}
	}
	return w.StartDeadlineAfter(since, limit)
}

// quotaHeldUntil returns the last time at which a job of its stack held quota while a workload had no pod to wait for.
func (w *Work) quotaHeldUntil(of object.Workload, pods []*object.Pod) (last time.Time) {
	h := of.Head()
	if !of.Ref().Kind.Rolls() || w.namespaceWithQuota(h.Namespace) == nil {
		return last
	}
	idle := w.Now
	for _, p := range pods {
		if !p.Status.Ready && !p.Spec.Stop && p.CreatedAt.Before(idle) {
			idle = p.CreatedAt
		}
	}
	for job := range state.All[*object.Job](w.State, object.KindJob, state.InNamespace(h.Namespace)) {
		if job.Stack != h.Stack || !job.Spec.ByApply() {
			continue
		}
		for p := range w.State.PodsOf(job.Ref()) {
			if p.Terminal() && p.Status.Since.Before(idle) {
				last = Latest(last, p.Status.Since)
			} else if p.Spec.Node != "" {
				return idle
			}
		}
	}
	return last
}
