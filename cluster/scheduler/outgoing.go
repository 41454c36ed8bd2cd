package scheduler

import (
	"cmp"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A rollout borrows room for a while: a rolling update starts new pods before it stops old ones, and
// the jobs of a revision run to their end. A pod that lacks only that room waits for it. Whether the pod
// fails must not depend on how fast the others are.

// WaitsForRollouts is the message of such a pod.
const WaitsForRollouts = "waits until rollouts in progress have made room"

// unfit are waiting pods of one class that fit on no node in this round.
type unfit struct {
	class  *class
	pods   []*object.Pod
	reason string
	suits  func(node int32) bool // if it is set, the pods may take only these nodes; see nodeForRevert
}

// markUnfit writes into the status of pods that fit nowhere whether they wait for rollouts or are
// unplaceable. Pods that were unplaceable before stay so, which spares the search, unless a revert needs them.
func (s *Scheduler) markUnfit(w *writer) {
	k := s.kernel
	var restore func()
	for _, x := range w.unfit {
		waits := false
		if p := x.pods[0]; p.Status.Reason != object.ReasonUnplaceable || isReverted(w.v, p) {
			if restore == nil {
				restore, _ = k.takeOff(w.v, w.borrowers(s.running.in(w.v)))
				defer restore()
			}
			s.lendHeldRoom(p)
			n, _ := k.best(x.class)
			waits = n >= 0 && (x.suits == nil || slices.ContainsFunc(k.rankForRevert(x.class), x.suits))
		}
		for _, p := range x.pods {
			if waits {
				w.markWaiting(p, object.WaitRoom, WaitsForRollouts)
			} else {
				w.markUnplaceable(p, x.reason)
			}
		}
	}
}

// borrowers returns the pods whose room rollouts will give back. A pod for which room is being made counts as if it had
// that room already.
func (w *writer) borrowers(revisions []*object.Revision) []boundPod {
	coming := slices.Concat(w.Placed, w.nominated, w.deferred)
	out := append(outgoingPods(w.v, coming), runningJobs(w.v, coming, revisions)...)
	vacated := map[string]bool{}
	for _, x := range w.nominated {
		vacated[x.Node] = true
	}
	out = slices.DeleteFunc(out, func(x boundPod) bool { return x.pod.Spec.Stop && vacated[x.node] }) // they are added below
	for _, node := range slices.Sorted(maps.Keys(vacated)) {
		out = append(out, w.ending[node]...)
	}
	return out
}

// queuedJobs returns the classes of jobs that revisions run, unless their pods are known to fit nowhere.
func queuedJobs(v *state.Snapshot, classes []*class, revisions []*object.Revision) []*class {
	return slices.DeleteFunc(slices.Clone(classes), func(c *class) bool {
		job, ok := state.Find[*object.Job](v, c.key.set)
		return !ok || !job.RunsForApply() ||
			!slices.ContainsFunc(revisions, func(r *object.Revision) bool { return r.Spec.Stack == job.Stack }) ||
			!slices.ContainsFunc(c.queue, func(p *object.Pod) bool { return p.Status.Reason != object.ReasonUnplaceable })
	})
}

// strandsJob reports whether a pod would take for good the last room that a job of its stack is waiting for. The job
// gives that room back, so both can run if the job goes first, whatever their priorities are.
func (s *Scheduler) strandsJob(w *writer, c *class, p *object.Pod, node int32) bool {
	k := s.kernel
	jobs := slices.DeleteFunc(slices.Clone(w.jobs), func(job *class) bool { return job.queue[0].Stack != p.Stack || job.priority >= c.priority })
	if len(jobs) == 0 || p.IsRun() {
		return false
	}
	k.bind(c, node)
	jobs = slices.DeleteFunc(jobs, k.fitsSomewhere) // usually all do, which spares the search for borrowed room
	if k.unbind(c, node); len(jobs) == 0 {
		return false
	}
	placed := object.Placement{Pod: p.Ref(), Node: k.nodes[node].obj.Name, Workload: p.Owner}
	fitting := func() int {
		restore, _ := k.takeOff(w.v, w.borrowers(s.running.in(w.v)))
		defer restore()
		return len(slices.DeleteFunc(slices.Clone(jobs), func(job *class) bool { return !k.fitsSomewhere(job) }))
	}
	before := fitting()
	k.bind(c, node)
	w.deferred = append(w.deferred, placed)
	after := fitting()
	w.deferred = w.deferred[:len(w.deferred)-1]
	k.unbind(c, node)
	return after < before
}

// waitsInVain reports whether a pod has waited for room, and may be about to be removed: a running revision has
// yet to change or delete its workload, or a rolling update replaces its version. Unless its plan has started it, it stays
// without a node, so that the number of pods that an apply starts does not depend on how fast its jobs and rollouts are.
func waitsInVain(w *writer, p *object.Pod, revisions []*object.Revision) bool {
	_, foreseen := w.orders.slots[p.Ref()]
	waited := p.Status.Wait == object.WaitRoom || foreseen && p.Status.Reason == object.ReasonUnplaceable
	if !waited || w.orders.starts(p) {
		return false
	}
	x, ok := state.Find[object.Workload](w.v, w.v.WorkloadOf(p))
	return ok && x.Ref().Kind.Rolls() && isOutdated(p, x, revisions...)
}

// isOutdated reports whether a rolling update replaces the version of a pod, or its workload awaits a change.
func isOutdated(p *object.Pod, x object.Workload, revisions ...*object.Revision) bool {
	d, ok := x.(*object.Deployment)
	return ok && rollsOn(d) && p.Owner.Name != d.Status.Set || awaitsChange(x, revisions...)
}

// rollsOn reports whether a deployment is in a rolling update that has no pauses.
func rollsOn(d *object.Deployment) bool {
	u := &d.Spec.Update
	return d.Status.Phase == object.RolloutProgressing && u.Strategy == "rolling" && len(u.Steps) == 0 && u.By == ""
}

// outgoingPods returns the old pods of the rolling updates that have more pods on nodes than must be
// available. Those updates need no further room for their next step. placed are the bindings of this round.
func outgoingPods(v *state.Snapshot, placed []object.Placement) []boundPod {
	added := map[object.Ref]int{} // by replica set
	for _, x := range placed {
		added[x.Workload]++
	}
	var out []boundPod
	for d := range state.All[*object.Deployment](v, object.KindDeployment) {
		if d.Status.Phase != object.RolloutProgressing || d.Spec.Update.Strategy != "rolling" {
			continue
		}
		mark, bound := len(out), 0
		for set := range v.Owned(d.Ref()) {
			bound += added[set.Ref()]
			for p := range v.PodsOf(set.Ref()) {
				if p.Spec.Node == "" || p.Terminal() {
					continue
				}
				if bound++; set.Head().Name != d.Status.Set {
					out = append(out, boundPod{p, p.Spec.Node})
				}
			}
		}
		if bound <= d.Replicas()-d.Spec.Update.Unavailable.Of(d.Replicas(), false) {
			out = out[:mark]
		}
	}
	return out
}

// runningJobs returns the pods of the jobs that revisions run, or have taken over from those that they superseded,
// their declared pods that run to their end, and the scheduled and manual runs that have begun since.
func runningJobs(v *state.Snapshot, placed []object.Placement, revisions []*object.Revision) []boundPod {
	if len(revisions) == 0 {
		return nil
	}
	nodes := make(map[object.Ref]string, len(placed))
	for _, x := range placed {
		nodes[x.Pod] = x.Node
	}
	var out []boundPod
	add := func(p *object.Pod, ends bool) {
		if node := cmp.Or(p.Spec.Node, nodes[p.Ref()]); ends && node != "" && !p.Terminal() {
			out = append(out, boundPod{p, node})
		}
	}
	for _, rev := range revisions {
		for p := range state.All[*object.Pod](v, object.KindPod, state.OfStack(rev.Spec.Stack)) {
			job, ok := state.Find[*object.Job](v, p.Owner)
			add(p, ok && job.RunsForApply() || p.Owner.IsZero() && p.Created > rev.Created && v.Expand(p).RunsToEnd())
		}
	}
	for p := range v.Unsteady() {
		job, ok := state.Find[*object.Job](v, p.Owner)
		add(p, ok && !job.RunsForApply() && p.Created > revisions[0].Created)
	}
	return out
}
