package revision

import (
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/podtemplate"
	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Restarts returns the workloads whose pods the controllers stop or start when an object is written,
// ordered by workload: the readers of a config map or secret, the workloads that a node's taints
// evict, the daemon sets that gain or lose a node, and the workloads that give their volumes to a job
// that runs. Plans list them, and revisions wait for them.
func Restarts(v *state.Snapshot, workloads Workloads, after object.Object, runs bool) []object.Restart {
	job, _ := after.(*object.Job)
	if object.ReloadOf(after) == "" && after.Ref().Kind != object.KindNode && (job == nil || !runs) {
		return nil
	}
	before, _ := v.Get(after.Ref())
	var out []object.Restart
	add := func(r object.Ref, pods int) {
		if w, ok := state.Find[object.Workload](v, r); ok && w.Head().Owner.IsZero() && pods > 0 {
			out = append(out, object.Restart{Workload: r, Stack: w.Head().Stack, Cause: after.Ref(), Pods: pods, Exempt: exemption(w, after.Ref())})
		}
	}
	if job != nil {
		for _, r := range volume.YieldingWorkloads(v, job) {
			add(r, 1)
		}
	} else if was, ok := before.(*object.Node); ok {
		for r, pods := range podsAffectedBy(v, was, after.(*object.Node)) {
			add(r, pods)
		}
	} else if rolls := object.RollingDigest(before) != object.RollingDigest(after); rolls || before == nil || object.ContentDigest(before) != object.ContentDigest(after) {
		then := sync.OnceValue(func() *state.Snapshot { return withWritten(v, after) })
		for _, k := range object.Workloads() {
			for r := range v.Readers(after.Ref(), k) {
				w, ok := state.Find[object.Workload](v, r)
				if !ok {
					continue
				}
				if !rolls && before != nil { // only a reader that can no longer use the content is affected
					if want, _ := w.Pods(); k.Rolls() && !canRead(then(), w) && canRead(v, w) {
						add(r, want)
					}
					continue
				}
				if !k.Rolls() {
					if want, have := w.Pods(); k != object.KindJob && !canRead(v, w) && canRead(then(), w) {
						add(r, want-have.Ready)
					}
					continue
				}
				// A reader that lacked the object goes on with its rollout, however it reloads, unless its
				// pods have this very content.
				x, _ := w.Rollout()
				lacked := x.Status.Reason == object.ReasonConfig
				affected := podtemplate.Rolls(w.Template(), before, after)
				if before == nil && lacked {
					affected = !isComplete(then(), workloads, w)
				} else if before != nil && !affected {
					affected = canRead(v, w) != canRead(then(), w)
				}
				if want, _ := w.Pods(); affected {
					add(r, want)
				}
			}
		}
	}
	slices.SortFunc(out, func(a, b object.Restart) int { return a.Workload.Compare(b.Workload) })
	return out
}

// canRead reports whether everything exists that the pods of a workload read.
func canRead(v *state.Snapshot, w object.Workload) bool {
	t := w.Template()
	if t == nil {
		return true // a pod that has been admitted
	}
	_, lacks := podtemplate.Resolve(v, w.Head().Namespace, t)
	return lacks == nil
}

// withWritten returns a snapshot in which an object is created or updated.
func withWritten(v *state.Snapshot, o object.Object) *state.Snapshot {
	var c object.Changeset
	if was, ok := v.Get(o.Ref()); ok {
		c.Update(was, o.Clone())
	} else {
		c.Create(o.Clone())
	}
	fork := v.Fork()
	_, _ = fork.Apply(v.Index()+1, c) // if it is refused, the readers still lack it
	return fork.Snapshot()
}

// isComplete reports whether the controller of a workload finds nothing to roll out.
func isComplete(v *state.Snapshot, workloads Workloads, w object.Workload) bool {
	r, _ := w.Rollout()
	next, _ := workloads.Reconciled(v, w, r.Status.Progress).Rollout()
	return next.Status.Phase == object.RolloutStable
}

// exemption returns why a workload that a change restarts cannot fail its revision; "" if it can. Trouble
// that a workload had before must not block every change of what it reads.
func exemption(w object.Workload, cause object.Ref) string {
	r, rolls := w.Rollout()
	switch want, have := w.Pods(); {
	case !rolls:
		return "it has no rollout to wait for"
	case *r.Paused && cause.Kind != object.KindJob:
		return "it is paused, and restarts only when it is resumed"
	case r.Status.Failed(), r.Status.Phase == object.RolloutStable && want > 0 && have.Ready == 0:
		return "it has already failed"
	case r.Status.Reason == object.ReasonPromise:
		return "it is already waiting for missing pods"
	case cause.Kind == object.KindNode && have.Ready < want:
		return "it already lacks ready pods"
	}
	return ""
}

// podsAffectedBy counts, by workload, the pods that stop or start when a node changes.
func podsAffectedBy(v *state.Snapshot, before, after *object.Node) map[object.Ref]int {
	after = after.Clone().(*object.Node)
	after.Status = before.Status // constraints may refer to what the node reports
	pods := map[object.Ref]int{}
	for p := range health.PodsToEvict(v, after) {
		pods[v.WorkloadOf(p)]++
	}
	for set := range state.All[*object.DaemonSet](v, object.KindDaemonSet) {
		if runsOn := set.NodeFilter(); runsOn(before) != runsOn(after) {
			pods[set.Ref()] = 1
		}
	}
	return pods
}
