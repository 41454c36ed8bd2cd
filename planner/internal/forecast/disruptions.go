package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// expectPreemptions adds the workloads that lose pods to those of the plan to the scope, so that the forecast and
// its guards count them. v is the state before their pods stop.
func (b *recorder) expectPreemptions(v *state.Snapshot, list []object.Preemption) {
	for _, x := range list {
		if by, ok := v.Get(x.For); !ok || !b.scope.has(v, by) && !b.scope[x.Workload] {
			continue
		}
		if b.victims == nil {
			b.victims, b.losesPods, b.displaced = map[object.Ref]object.Preemption{}, map[object.Ref]bool{}, map[object.Ref]bool{}
		}
		b.victims[x.Pod], b.losesPods[x.Workload] = x, true
		if !b.scope[x.Workload] {
			running := len(b.running)
			b.displaced[x.Workload] = true
			if b.extendScope(v, x.Workload); b.allStacks {
				b.bystanders -= len(b.running) - running
			}
		}
	}
}

// addPreemptions lists the pods that were preempted. It is to be expected that their replacements fit nowhere, so
// these are not among the unplaced pods that keep a plan from being applied.
func (b *recorder) addPreemptions(v *state.Snapshot, f *object.Forecast) {
	f.Preempted, f.Preemptions = b.preempted, len(b.preempted)
	for i := range f.Preempted {
		for p := range v.PodsFor(f.Preempted[i].Workload) {
			f.Preempted[i].Waits = f.Preempted[i].Waits || p.Spec.Node == "" && !p.Spec.Stop
		}
	}
	f.Unplaced = slices.DeleteFunc(f.Unplaced, func(u object.Unplaced) bool {
		p, ok := v.Get(u.Pod)
		return ok && b.displaced[v.WorkloadOf(p)]
	})
}

// addBlocked lists the pods of the scope that should have moved, and that their disruption budgets keep in place.
func addBlocked(v *state.Snapshot, s scope, f *object.Forecast) {
	add := func(p *object.Pod, b state.Budget) {
		f.Blocked = append(f.Blocked, object.Blocked{Pod: p.Ref(), Workload: v.WorkloadOf(p), Reason: b.String()})
	}
	for ref := range s {
		if o, _ := v.Get(ref); object.BudgetOf(o) == nil {
			continue
		}
		for p := range v.PodsFor(ref) {
			if b, limited := v.BudgetFor(p); limited && v.Leaving(p) && b.Spare() == 0 && !awaitsReplacement(v, p) {
				add(p, b)
			}
		}
	}
	for x := range v.MovingVolumes() {
		if x.Spec.Move.Phase != object.MoveCopying || !s.hasVolume(v, x.Ref()) {
			continue
		}
		var together []*object.PersistentVolume
		for y := range v.MovingVolumes() {
			if y.Spec.Move.ID == x.Spec.Move.ID {
				together = append(together, y)
			}
		}
		pods := v.PodsUsing(together)
		if b, ok := (state.Disruptions{}).Add(v, pods...); !ok {
			for _, p := range pods {
				if v.WorkloadOf(p) == b.Workload {
					add(p, b)
				}
			}
		}
	}
	slices.SortFunc(f.Blocked, func(a, b object.Blocked) int { return a.Pod.Compare(b.Pod) })
	f.Blocked = slices.CompactFunc(f.Blocked, func(a, b object.Blocked) bool { return a.Pod == b.Pod })
	f.Stays = slices.DeleteFunc(f.Stays, func(x object.Placement) bool {
		_, blocked := slices.BinarySearchFunc(f.Blocked, x.Pod, func(b object.Blocked, pod object.Ref) int { return b.Pod.Compare(pod) })
		return blocked
	})
}

// awaitsReplacement reports whether the set of a leaving pod lacks a node for the pod that would take its place.
func awaitsReplacement(v *state.Snapshot, p *object.Pod) bool {
	return p.Owner.Kind == object.KindReplicaSet && v.PodSet(p.Owner).Count(state.PodUnbound) > 0
}
