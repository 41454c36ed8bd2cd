package forecast

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// startLog records the order in which pods get room, and finds the nodes on which that order matters.
type startLog struct {
	starts     []object.PlannedStart
	waiting    map[object.Ref]object.PlannedStart // pods that have not got room
	dropped    []object.PlannedStart              // pods that were deleted before they got room
	preemptors map[object.Ref]bool                // pods for which the current round of the scheduler stops others
	outside    map[object.Ref]bool                // pods outside the scope that lacked room before the plan, and may take what it frees
	added      map[string]object.Resource         // the requests of all starts, by node

	// unfitSince has when pods became unplaceable. One that gets room before its controller acts on that only waits
	// for its turn in the apply, where the same steps may take longer.
	unfitSince map[object.Ref]time.Duration
}

func newStartLog(v *state.Snapshot, s scope) *startLog {
	l := &startLog{waiting: map[object.Ref]object.PlannedStart{}, preemptors: map[object.Ref]bool{}, outside: map[object.Ref]bool{}, added: map[string]object.Resource{}}
	l.unfitSince = map[object.Ref]time.Duration{}
	for p := range v.Pending() {
		if p.Status.Reason == object.ReasonUnplaceable && !isScheduledRun(v, p) {
			l.waiting[p.Ref()] = object.PlannedStart{Pod: p.Ref(), Workload: v.WorkloadOf(p), Template: p.Spec.Template, Unplaceable: true}
			l.outside[p.Ref()] = !s.has(v, p)
		}
	}
	return l
}

// sortRound puts the starts from an index on into the order in which a round of the scheduler has decided them.
func (l *startLog) sortRound(from int, round *object.Changeset) {
	if len(l.starts)-from < 2 || len(l.starts) > object.MaxStartOrder {
		return
	}
	position := map[object.Ref]int{}
	for i := range round.Changes {
		position[round.Changes[i].Ref] = i
	}
	slices.SortFunc(l.starts[from:], func(a, b object.PlannedStart) int { return position[a.Pod] - position[b.Pod] })
}

// record adds a change of a pod of a workload. One of before and after may be nil.
func (l *startLog) record(v *state.Snapshot, workload object.Ref, before, after *object.Pod, at time.Duration) {
	if after == nil {
		if x, ok := l.waiting[before.Ref()]; ok {
			l.dropped = append(l.dropped, x)
			delete(l.waiting, before.Ref())
		}
	} else if roomOf(after) == "" {
		unplaceable := before != nil && l.waiting[after.Ref()].Unplaceable
		if after.Status.Reason != object.ReasonUnplaceable {
			brief := l.endUnfit(v, workload, after.Ref(), at)
			unplaceable = unplaceable && !brief
		} else if !unplaceable {
			unplaceable, l.unfitSince[after.Ref()] = true, at
		}
		l.waiting[after.Ref()] = object.PlannedStart{Pod: after.Ref(), Workload: workload, Template: after.Spec.Template, Unplaceable: unplaceable}
	} else if before == nil || roomOf(before) == "" {
		ref := after.Ref()
		brief := l.endUnfit(v, workload, ref, at)
		l.starts = append(l.starts, object.PlannedStart{
			Pod: ref, Workload: workload, At: object.Duration(at), Node: roomOf(after), Template: after.Spec.Template,
			Unplaceable: l.waiting[ref].Unplaceable && !brief, Preempts: l.preemptors[ref],
		})
		l.added[roomOf(after)] = l.added[roomOf(after)].Add(object.Resource{CPU: after.Spec.CPU, Memory: after.Spec.Memory})
		delete(l.waiting, ref)
		delete(l.preemptors, ref)
	}
}

// endUnfit records that a pod has got room or can wait for it, and reports whether it was unplaceable too briefly for
// its controller to act.
func (l *startLog) endUnfit(v *state.Snapshot, workload, pod object.Ref, at time.Duration) (brief bool) {
	since, ok := l.unfitSince[pod]
	delete(l.unfitSince, pod)
	return ok && at-since < controller.RoomPatience(v, workload)
}

// roomOf returns the node that a pod is bound to or nominated for.
func roomOf(p *object.Pod) string {
	return cmp.Or(p.Spec.Node, p.Spec.Nominated)
}

// startOrder returns the order that the apply has to follow; nil if any order has the same result. The replacement
// of a preempted pod takes the first room that it finds, and so does a pod that fits nowhere, whatever it lacks, so then
// the order matters on every node.
func (b *recorder) startOrder(fails bool) []object.PlannedStart {
	l := b.order
	if len(l.starts)+len(l.dropped)+len(l.waiting) > object.MaxStartOrder {
		return nil
	}
	contended, matters := map[string]bool{}, false
	scarce := len(b.preempted)+len(l.unfitSince) > 0 || fails && len(l.waiting)+len(l.dropped) > 0
	for name, n := range b.nodes {
		sum := l.added[name] // if they do not fit all at once, some need the room of pods that end
		contended[name] = scarce || n.before.CPU+sum.CPU > n.capacity.CPU || n.before.Memory+sum.Memory > n.capacity.Memory
	}
	for i := range l.starts {
		l.starts[i].Queues = contended[l.starts[i].Node]
		matters = matters || l.starts[i].Queues
	}
	if !matters {
		return nil
	}
	last := l.starts[len(l.starts)-1].At
	for _, pod := range slices.SortedFunc(maps.Keys(l.waiting), object.Ref.Compare) {
		l.dropped = append(l.dropped, l.waiting[pod])
	}
	for _, x := range l.dropped {
		x.At = last
		l.starts = append(l.starts, x)
	}
	return l.starts
}
