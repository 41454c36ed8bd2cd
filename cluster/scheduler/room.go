package scheduler

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Room returns how many more pods like p fit on the nodes, up to a number, and why the next one does not. The pod
// need not exist. If it may preempt, it gets the room of the pods that it could displace. Room uses the same caches
// as Place and must not run at the same time.
func (s *Scheduler) Room(v *state.Snapshot, p *object.Pod, t *object.PodTemplate, most int) (n int, why string) {
	if most <= 0 {
		return 0, ""
	}
	if s.roomIn != v || s.kernel == nil {
		s.sync(v) // it takes back all trials
		s.reserve(v)
		for p := range v.Ending() {
			if leavesRoom(v, p) {
				s.kernel.unbindPod(v, p)
			}
		}
		for p := range v.Pending() { // a rollout that is about to fail needs the room that it has freed for its revert
			if x, ok := state.Find[object.Workload](v, v.WorkloadOf(p)); ok && p.Status.Reason == object.ReasonUnplaceable && v.OwedPods(x) > 0 {
				s.kernel.fill(s.kernel.class(p, reservedTemplate), 1)
			}
		}
		s.reserveForTurns(v)
		s.roomIn, s.trial = v, &writer{v: v, preemptions: newPreemptions()}
	}
	if !s.sharesRoom {
		defer s.kernel.takeBack(len(s.kernel.occupants.trials))
		clear(s.trial.ending)
		clear(s.trial.disrupted)
	}
	defer s.dropUnusedClasses()
	k := s.kernel
	f := newVolumeState(v, &s.running).fitByLocation(p, t)
	if f.why != "" {
		return 0, f.why
	}
	c := k.classLimited(p, t, findConflictingWriters(v, p, t), f.limits)
	x := newSearch(v, c)
	if n = k.fill(c, most); t.Preempt && n < most {
		n += k.fillByPreemption(s.trial, c, x, most-n)
	}
	if n >= most {
		return n, ""
	}
	if why = k.unfitReason(c); x.obstacle != "" {
		why += "; " + x.obstacle
	}
	return n, why
}

// reserveForTurns takes the room of the pods that wait for their turn, on their planned nodes. A release may stop a pod
// so that a job can run in its room first. The job may leave a part of that room free, but the next pod needs all of it.
func (s *Scheduler) reserveForTurns(v *state.Snapshot) {
	orders := newStartOrders(v, s.running.in(v), time.Time{}) // only their slots are used, which do not depend on the time
	for p := range v.Pending() {
		if p.Status.Wait != object.WaitTurn || !orders.starts(p) {
			continue
		}
		if w, ok := state.Find[object.Workload](v, v.WorkloadOf(p)); ok && object.AutoscaleOf(w) != nil {
			continue // autoscaling asks for the room of its own waiting pods
		}
		if n := s.kernel.nodeIndex(orders.slots[p.Ref()].start().Node); n >= 0 {
			s.kernel.bind(s.kernel.class(p, reservedTemplate), n)
		}
	}
}

// ShareRoom begins a series of calls of Room with one snapshot, in which each leaves out the room that the earlier
// ones have found.
func (s *Scheduler) ShareRoom() { s.sharesRoom, s.roomIn = true, nil }

// fillByPreemption binds up to a number of pods of a class in place of victims, and returns how many. It chooses the
// victims for one pod after another, as Place does: another choice could make more of a disruption budget.
func (k *kernel) fillByPreemption(w *writer, c *class, x *search, most int) (n int) {
	current := func(node int32) option { return k.optionAmong(w, c, node, x) }
	x.options = k.options(c, "", current)
	for n < most {
		o := x.best(c, -1, current)
		if len(o.victims) == 0 {
			break
		}
		name := k.nodes[o.node].obj.Name
		for _, y := range o.victims {
			w.disrupted.Add(w.v, y.pod)
			k.unbindPod(w.v, y.pod)
			w.ending[name] = append(w.ending[name], boundPod{y.pod, name})
		}
		k.bind(c, o.node)
		n += 1 + k.fill(c, most-n-1)
	}
	return n
}

func (k *kernel) unbindPod(v *state.Snapshot, p *object.Pod) {
	n := k.nodeIndex(p.Spec.Node)
	if c := k.classOn(v, p, n); c != nil {
		k.unbind(c, n)
	}
}

// fill binds up to a number of pods of a class, and returns how many have fitted.
func (k *kernel) fill(c *class, most int) int {
	for n := range most {
		at, _ := k.best(c)
		if at < 0 {
			return n
		}
		k.bind(c, at)
	}
	return most
}
