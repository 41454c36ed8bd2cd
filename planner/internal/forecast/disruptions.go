package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
)

// expectPreemptions adds the workloads that lose pods to those of the plan to the scope, so that the forecast and
// its guards count them. If the plan may preempt, so are those whose waiting pods get room, which they may lose
// again. v is the state before the round of the scheduler.
func (b *recorder) expectPreemptions(v *state.Snapshot, round *scheduler.Result) {
	for i := 0; i < len(round.Placed) && b.mayPreempt; i++ {
		if p, ok := v.Get(round.Placed[i].Pod); ok && b.order.outside[p.Ref()] {
			b.addDisplaced(v, v.WorkloadOf(p))
		}
	}
	for _, x := range round.Preempted {
		if by, ok := v.Get(x.For); !ok || !b.scope.has(v, by) && !b.scope[x.Workload] && !b.order.outside[x.For] && !b.resumed[by.Head().Stack] { // the plan may have freed the rest of its room
			continue
		}
		b.victims[x.Pod], b.losesPods[x.Workload], b.order.preemptors[x.For] = x, true, true
		b.addDisplaced(v, x.Workload)
	}
}

// addDisplaced adds a workload to the scope that the plan concerns only because they compete for room.
func (b *recorder) addDisplaced(v *state.Snapshot, workload object.Ref) {
	if b.scope[workload] {
		return
	}
	running := len(b.running)
	b.displaced[workload] = true
	if b.extendScope(v, workload); b.allStacks {
		b.bystanders -= len(b.running) - running
	}
}

// mayPreempt reports whether a plan starts or restarts pods that may preempt others.
func mayPreempt(v *state.Snapshot, p *object.Plan, s scope) bool {
	preempts := func(o object.Object) bool {
		t := object.TemplateOf(o)
		return t != nil && t.Preempt
	}
	for ref := range s {
		if o, _ := v.Get(ref); preempts(o) {
			return true
		}
	}
	return slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool { return preempts(c.After.Object) })
}

// addPreemptions lists the pods that were preempted. It is to be expected that their replacements fit nowhere, so
// these are not among the unplaced pods that keep a plan from being applied.
func (b *recorder) addPreemptions(v *state.Snapshot, f *object.Forecast) {
	f.Preempted, f.Preemptions = b.preempted, len(b.preempted)
	late := map[object.Ref]bool{} // workloads that get room only after the apply
	for i := 0; i < len(f.Steps) && len(f.Preempted) > 0; i++ {
		if s := &f.Steps[i]; s.Op == object.StepStart && s.At > f.Duration {
			late[s.Workload] = true
		}
	}
	for i := range f.Preempted {
		f.Preempted[i].Waits, f.Preempted[i].Delayed = late[f.Preempted[i].Workload], b.delayed[f.Preempted[i].Workload]
		for p := range v.PodsFor(f.Preempted[i].Workload) {
			f.Preempted[i].Waits = f.Preempted[i].Waits || p.Spec.Node == "" && !p.Spec.Stop
		}
	}
	f.Unplaced = slices.DeleteFunc(f.Unplaced, func(u object.Unplaced) bool {
		p, ok := v.Get(u.Pod)
		return ok && b.displaced[v.WorkloadOf(p)]
	})
}

// awaitsKeptRoom reports whether the replacement of a preempted pod has no node while a blue-green deployment of
// the plan keeps its old pods, whose room it may get.
func (r *simulation) awaitsKeptRoom() bool {
	v, waits := r.fork.Snapshot(), false
	for ref := range r.log.losesPods {
		for p := range v.PodsFor(ref) {
			waits = waits || p.Spec.Node == ""
		}
	}
	if !waits {
		return false
	}
	for ref := range r.log.scope {
		if d, ok := state.Find[*object.Deployment](v, ref); ok && d.Spec.Update.Strategy == "blue_green" && d.Status.Canary != nil {
			return true
		}
	}
	return false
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

// earlyVictims returns, by workload, the most pods that one pod preempts during the workload's rollout. If that rollout
// is faster than forecast, they are ready by then, and it has no surplus pods any more.
func (b *recorder) earlyVictims() map[object.Ref]int {
	most, byPreemptor := map[object.Ref]int{}, map[[2]object.Ref]int{}
	for _, x := range b.preempted {
		if key := [2]object.Ref{x.Workload, x.For}; !x.Stable {
			byPreemptor[key]++
			most[x.Workload] = max(most[x.Workload], byPreemptor[key])
		}
	}
	return most
}
