package scheduler

import (
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Where room is scarce, the result of an apply depends on which pod asks first, and no forecast knows which rollout
// is faster. The revision therefore has the order of its forecast, and a pod that is early waits for its turn.

// waitsForItsTurn is the message of such a pod.
const waitsForItsTurn = "waits for earlier steps of the plan, which use the same capacity"

// plannedPatience is how long the order is kept while no step of its plan is under way.
const plannedPatience = 30 * time.Second

// startOrder is the progress of a revision's order during one round.
type startOrder struct {
	revision *object.Revision
	starts   []object.PlannedStart
	started  []byte           // a bit for each start
	progress func() time.Time // of its plan
	lostNode func() bool      // whether a node was lost since its apply
}

func (o *startOrder) hasStarted(i int) bool { return o.started[i/8]&(1<<(i%8)) != 0 }

// giveUp lets all pods go on.
func (o *startOrder) giveUp(w *writer, why string) {
	w.recordEvent(o.revision.Ref(), "warning", "start_order", "no longer follows the start order of its plan, because "+why+"; pods may go to other nodes, and preempt other pods than planned")
	for i := range o.started {
		o.started[i] = 0xff
	}
}

// slot is the place of a waiting pod in an order.
type slot struct {
	order *startOrder
	index int
}

func (x slot) start() *object.PlannedStart { return &x.order.starts[x.index] }

// isDue reports whether the pods that come before the slot have started.
func (x slot) isDue() bool {
	own := x.start()
	for i, earlier := range x.order.starts[:x.index] {
		if !x.order.hasStarted(i) && earlier.Node != "" && (earlier.Node == own.Node || own.Node == "" || own.Preempts) {
			return false
		}
	}
	return true
}

// startOrders are the orders of the running revisions.
type startOrders struct {
	list    []*startOrder
	slots   map[object.Ref]slot // by waiting pod
	victims []object.PlannedVictim
}

func newStartOrders(v *state.Snapshot, running []*object.Revision, now time.Time) startOrders {
	var all startOrders
	for _, r := range running {
		all.victims = append(all.victims, r.Spec.Victims...)
		if starts := r.Spec.Order; len(starts) > 0 {
			o := &startOrder{revision: r, starts: starts, started: make([]byte, (len(starts)+7)/8)}
			o.progress = sync.OnceValue(func() time.Time { return v.PlanProgress(r, now) })
			o.lostNode = sync.OnceValue(func() bool { return hasLostNodeSince(v, r.Spec.Time) })
			copy(o.started, r.Status.Started)
			all.list = append(all.list, o)
		}
	}
	if len(all.list) > 0 {
		all.slots = map[object.Ref]slot{}
	}
	for _, o := range all.list { // a newer revision takes precedence
		o.assign(v, all.slots)
	}
	return all
}

// assign gives the waiting pods their slots.
func (o *startOrder) assign(v *state.Snapshot, slots map[object.Ref]slot) {
	open, waiting := map[object.Ref][]int{}, map[object.Ref][]*object.Pod{} // by set
	for i, x := range o.starts {
		if set := state.PlannedSet(x.Pod); !o.hasStarted(i) {
			open[set] = append(open[set], i)
		}
	}
	for p := range v.Pending() {
		if set := state.PlannedSet(p.Ref()); p.Spec.Nominated == "" && len(open[set]) > 0 {
			waiting[set] = append(waiting[set], p)
		}
	}
	for set, pods := range waiting {
		var starts []object.PlannedStart
		for n, i := range open[set] {
			if n < len(pods) || pods[0].Owner.Kind != object.KindReplicaSet { // replicas share the next slots
				starts = append(starts, o.starts[i])
			}
		}
		for p, n := range state.MatchSlots(pods, starts) {
			slots[p.Ref()] = slot{o, open[set][n]}
		}
	}
}

// noteStart records that a pod has got room.
func (all startOrders) noteStart(p *object.Pod) {
	if x, ok := all.slots[p.Ref()]; ok {
		x.order.started[x.index/8] |= 1 << (x.index % 8)
	}
}

// starts reports whether the forecast of a plan has given a node to a waiting pod.
func (all startOrders) starts(p *object.Pod) bool {
	x, ok := all.slots[p.Ref()]
	return ok && x.start().Node != ""
}

// plannedNode returns the node that the order has for a waiting pod, or else the one of the plans.
func (all startOrders) plannedNode(plans *plans, p *object.Pod) string {
	if all.starts(p) {
		return all.slots[p.Ref()].start().Node
	}
	return plans.plannedNode(p)
}

// isNominatedAsPlanned reports whether an order has a pod of the same set preempt others on a pod's nominated node.
func (all startOrders) isNominatedAsPlanned(p *object.Pod) bool {
	set := state.PlannedSet(p.Ref())
	return slices.ContainsFunc(all.list, func(o *startOrder) bool {
		return slices.ContainsFunc(o.starts, func(x object.PlannedStart) bool {
			return x.Preempts && x.Node == p.Spec.Nominated && state.PlannedSet(x.Pod) == set
		})
	})
}

// isVictim reports whether a plan has shown that a pod is preempted.
func (all startOrders) isVictim(p *object.Pod) bool {
	return slices.ContainsFunc(all.victims, func(x object.PlannedVictim) bool { return x.Pod == p.Ref() })
}

// showsPreemption reports whether a plan has shown that a pod preempts others, or that one of its victims is preempted.
func (all startOrders) showsPreemption(p *object.Pod, victims []victim) bool {
	return all.starts(p) && all.slots[p.Ref()].start().Preempts || slices.ContainsFunc(victims, func(x victim) bool { return all.isVictim(x.pod) })
}

// holdsForTurn reports whether a pod has to wait for earlier steps of a plan, and writes the reason into its status.
// If nothing else happens meanwhile, the rollout is not going as forecast, and its order is given up.
func (s *Scheduler) holdsForTurn(w *writer, c *class, p *object.Pod, x slot) bool {
	k, start := s.kernel, x.start()
	if x.order.hasStarted(x.index) || k.mayGoOn(w, c, x) {
		return false
	}
	unplaceable := (start.Unplaceable || start.Node == "") && !k.fitsSoon(w.v, c, p.Home())
	if unplaceable && !c.key.tmpl.Preempt {
		return false // it takes no room
	}
	switch {
	case hasGrownSince(w.v, w.v.WorkloadOf(p), x.order.revision.Spec.Time):
		x.order.giveUp(w, "autoscaling has added pods")
		return false
	case x.order.lostNode():
		x.order.giveUp(w, "a node is lost")
		return false
	case !s.waitsUntil(w.now, x.order.progress().Add(plannedPatience)):
		x.order.giveUp(w, "a step is late")
		return false
	case !unplaceable:
		w.markWaiting(p, object.WaitTurn, waitsForItsTurn)
	case p.Home() != "":
		w.markUnplaceable(p, k.unfitReasonAtHome(c, p.Home()))
	default:
		w.unfit = append(w.unfit, unfit{class: c, pods: []*object.Pod{p}, reason: k.unfitReason(c)})
	}
	return true
}

// hasLostNodeSince reports whether a node was lost after a time. The replacements of its pods are in no order.
func hasLostNodeSince(v *state.Snapshot, t time.Time) bool {
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition == object.NodeLost && n.Status.Since.After(t) {
			return true
		}
	}
	return false
}

// hasGrownSince reports whether the last decision of autoscaling has added pods to a workload after a time.
func hasGrownSince(v *state.Snapshot, workload object.Ref, t time.Time) bool {
	x, ok := state.Find[object.Workload](v, workload)
	if !ok || object.AutoscaleOf(x) == nil {
		return false
	}
	r, _ := x.Rollout()
	last := r.Status.Scale
	return last != nil && len(last.Readings) > 0 && last.Replicas > last.From && last.At.After(t)
}

// fitsSoon reports whether a class fits now or once the stopping pods have ended. home is its only node, if it has one.
func (k *kernel) fitsSoon(v *state.Snapshot, c *class, home string) bool {
	if home == "" {
		return k.fitsSomewhere(c) || k.nodeAfterEnding(v, c) != ""
	}
	n := k.nodeIndex(home)
	return n >= 0 && (k.total(c, n) != none || k.fitsAfterEnding(v, c, n))
}

// mayGoOn reports whether a pod can be scheduled as any other, without departing from the order.
func (k *kernel) mayGoOn(w *writer, c *class, x slot) bool {
	start := x.start()
	if start.Node == "" {
		return x.isDue()
	}
	n := k.nodeIndex(start.Node)
	if k.ensureStaticScores(c.shape); !start.Queues || n < 0 || c.shape.static[n] == none {
		return true
	}
	fits := func(c *class) bool { return c != nil && k.fitsSoon(w.v, c, start.Node) }
	return x.isDue() && (start.Preempts && x.maySpareVictims(w) && k.preemptsAsPlanned(w, c, x) || fits(c) || fits(c.fallback))
}

// preemptsAsPlanned reports whether a pod gets room on its planned node from the workloads that its plan showed. The
// plan may also have counted on pods that have yet to stop.
func (k *kernel) preemptsAsPlanned(w *writer, c *class, turn slot) bool {
	start := turn.start()
	if turn.order.revision.Spec.UnnamedVictims > 0 || k.fitsWithout(w.v, c, w.endingPods()[start.Node]) {
		return true
	}
	planned := slices.DeleteFunc(slices.Clone(w.orders.victims), func(x object.PlannedVictim) bool { return x.For != start.Pod })
	needed := k.optionOn(w, c, k.nodeIndex(start.Node), newSearch(w.v, c)).victims
	return len(needed) > 0 && len(needed) <= len(planned) && !slices.ContainsFunc(needed, func(x victim) bool {
		return !slices.ContainsFunc(planned, func(y object.PlannedVictim) bool { return y.Workload == x.workload })
	})
}

// maySpareVictims reports whether the workloads that lose pods to the slot's pod are as far as in the forecast, so that
// their rollouts do not fail and they keep the availability that the plan showed.
func (x slot) maySpareVictims(w *writer) bool {
	lost := w.lostPods()
	victims := slices.DeleteFunc(slices.Clone(w.orders.victims), func(y object.PlannedVictim) bool {
		p, ok := state.Find[*object.Pod](w.v, y.Pod)
		return y.For != x.start().Pod || !ok || p.Spec.Node != x.start().Node
	})
	for _, y := range victims {
		lost[y.Pod] = true
	}
	return !slices.ContainsFunc(victims, func(y object.PlannedVictim) bool {
		return readyWithout(w.v, y.Workload, lost) < y.Least || y.Stable && !isStable(w.v, y.Workload)
	})
}

// isStable reports whether a workload has a rollout that is complete.
func isStable(v *state.Snapshot, workload object.Ref) bool {
	x, ok := state.Find[object.Workload](v, workload)
	return ok && workload.Kind.Rolls() && x.Health().State == object.HealthOK
}

// waitsUntil reports whether a time is still to come, and asks for a round at that time.
func (s *Scheduler) waitsUntil(now, until time.Time) bool {
	if now.Before(until) && (s.due.IsZero() || until.Before(s.due)) {
		s.due = until
	}
	return now.Before(until)
}
