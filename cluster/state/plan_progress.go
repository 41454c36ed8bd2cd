package state

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// replacementTime is how long a plan waits for the replacement of a pod that leaves its node, which has no deadline.
const replacementTime = 2 * time.Minute

// IsHeldBack reports whether a workload can do nothing but wait for other steps of its plan: the scheduler holds back
// one of its pods, and none is on its way to becoming available or to its end.
func (v *Snapshot) IsHeldBack(w object.Workload) (held bool) {
	waits := func(p *object.Pod) bool {
		return slices.Contains([]object.Wait{object.WaitTurn, object.WaitRoom, object.WaitEnding}, p.Status.Wait) || p.IsRun() && p.Status.Wait == object.WaitVolume
	}
	if p, ok := w.(*object.Pod); ok {
		return waits(p)
	}
	for p := range v.PodsFor(w.Ref()) {
		if p.Spec.Node != "" && !p.Spec.Stop && !p.Terminal() && (!p.Status.Ready || p.IsRun()) {
			return false
		}
		held = held || waits(p)
	}
	r, rolls := w.Rollout()
	return held && (!rolls || r.Status.Available >= r.Status.Ready && r.Status.Wait == "")
}

// PlanProgress returns when the plan of a revision last made progress, in any of its stacks. That is now while a
// step is under way and within its own limits. What waits for the plan counts its time from then, so steps that
// wait for each other still run into their deadlines.
func (v *Snapshot) PlanProgress(of *object.Revision, now time.Time) time.Time {
	times, stacks := []time.Time{of.Spec.Time}, map[string]bool{}
	var steps []object.Workload
	for s := range v.List(object.KindStack) {
		rev, ok := v.NewestRevision(s.Head().Name)
		if !ok || rev.Created != of.Created {
			continue
		}
		times, stacks[rev.Spec.Stack] = append(times, rev.Status.Since), true
		for pull := range v.ImagePulls(rev.Ref()) {
			if times = append(times, pull.Status.Since); !pull.Status.Done {
				return now
			}
		}
		for _, kind := range object.Workloads() {
			steps = slices.AppendSeq(steps, All[object.Workload](v, kind, OfStack(rev.Spec.Stack)))
		}
		for _, x := range rev.Spec.Order { // the replacement of a drained pod frees room when it is ready
			if p, ok := Find[*object.Pod](v, x.Pod); ok && p.Spec.Node != "" && v.PodSet(p.Owner).Count(PodLeaving) > 0 {
				times = append(times, p.ChangedAt.Add(replacementTime))
			}
		}
		for _, x := range rev.Status.Awaits {
			if w, ok := Find[object.Workload](v, x.Workload); ok {
				steps, stacks[w.Head().Stack] = append(steps, w), true
			}
		}
	}
	for _, w := range steps {
		job, _ := w.(*object.Job)
		if r, rolls := w.Rollout(); rolls {
			times = append(times, r.Status.Progress)
		} else if job != nil && job.Spec.ByApply() {
			times = append(times, job.Status.Ended)
			for p := range v.PodsOf(job.Ref()) {
				if p.Terminal() { // the next pod of the job is about to get its room
					times = append(times, p.Status.Since)
				}
			}
		} else if !w.Head().Owner.IsZero() || w.Head().Version < of.Created {
			continue // no deadline applies to it
		}
		if h := v.WithTemplate(w).(object.Workload).Health().State; (h == object.HealthWaits || h == object.HealthByPods) && !v.IsHeldBack(w) {
			return now
		}
	}
	for p := range v.Ending() {
		if t := v.Template(p); t != nil && (stacks[p.Stack] || p.Spec.Preempted) {
			times = append(times, p.ChangedAt.Add(t.Grace.D()))
		}
	}
	if last := slices.MaxFunc(times, time.Time.Compare); last.Before(now) {
		return last
	}
	return now
}
