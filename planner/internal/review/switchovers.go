package review

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
	"github.com/berthdev/berth/planner/internal/words"
)

// announceSwitchovers names the services and routes that pause while a primary hands over its role. No plan knows where
// the role goes, so it also names the members that a drain would then restart, and the replicas that the plan removes.
func (rv *reviewer) announceSwitchovers(v *state.Snapshot, p *object.Plan) {
	var list []string
	for _, gap := range p.Forecast.Gaps {
		if gap.Switchover && rv.reads(gap.Ref) {
			list = append(list, gap.String())
		}
	}
	for set, node := range drainedReplicas(v, p) {
		if rv.reads(set) {
			list = append(list, fmt.Sprintf("if a member of %s on %s becomes the primary, the drain may restart it to hand over the role", set, node))
		}
	}
	for _, pod := range removedReplicas(v, p) {
		if rv.reads(pod.Owner) {
			list = append(list, fmt.Sprintf("if %s becomes the primary before it is removed, its stop causes a switchover", pod.Ref()))
		}
	}
	if len(list) > 0 {
		rv.add(object.Diagnostic{Summary: "Switchover", Detail: words.FirstOf(slices.Compact(list), "; ") + "."})
	}
}

// drainedReplicas yields each set and drained node on which a replica stays or is added, if a plan drains that node or
// restarts the set.
func drainedReplicas(v *state.Snapshot, p *object.Plan) iter.Seq2[object.Ref, string] {
	sets, stays := map[object.Ref]*object.StatefulSet{}, map[object.Ref]bool{} // the sets after the plan, by their present names
	add := func(r object.Ref) {
		if r.Kind == object.KindStatefulSet {
			sets[r], _ = state.Find[*object.StatefulSet](v, r)
		}
	}
	for _, x := range p.Forecast.Stays {
		add(x.Workload)
		stays[x.Pod] = true
	}
	for _, x := range p.Forecast.Lowest {
		add(x.Workload)
	}
	for set, c := range query.WrittenBy[*object.StatefulSet](p) {
		if _, restarts := sets[c.Ref]; restarts {
			sets[cmp.Or(c.From, c.Ref)] = set
		}
	}
	starts := addedOnDrainedNodes(v, p)
	return func(yield func(object.Ref, string) bool) {
		for _, name := range slices.SortedFunc(maps.Keys(sets), object.Ref.Compare) {
			set := sets[name]
			if set == nil || !query.HasPrimaryProbe(set) {
				continue
			}
			nodes := slices.Clone(starts[set.Ref()])
			for pod := range v.PodsOf(name) {
				drained := stays[pod.Ref()] || pod.Tied() && v.IsDrained(pod.Spec.Node)
				if drained && !pod.IsPrimary() {
					nodes = append(nodes, pod.Spec.Node)
				}
			}
			slices.Sort(nodes)
			for _, node := range slices.Compact(nodes) {
				if !yield(set.Ref(), node) {
					return
				}
			}
		}
	}
}

// addedOnDrainedNodes returns the drained nodes on which a forecast starts pods that do not exist yet, by workload. A
// member that was scaled away returns to such a node if its volume is there.
func addedOnDrainedNodes(v *state.Snapshot, p *object.Plan) map[object.Ref][]string {
	nodes := map[object.Ref][]string{}
	for i := range p.Forecast.Steps {
		step := &p.Forecast.Steps[i]
		if step.Op != object.StepStart || !v.IsDrained(step.Node) {
			continue
		}
		if _, exists := v.Get(step.Ref); !exists {
			nodes[step.Workload] = append(nodes[step.Workload], step.Node)
		}
	}
	return nodes
}

// removedReplicas returns the replicas that a plan scales away from sets that keep other members.
func removedReplicas(v *state.Snapshot, p *object.Plan) (replicas []*object.Pod) {
	for set, c := range query.WrittenBy[*object.StatefulSet](p) {
		if set.Replicas() == 0 {
			continue
		}
		for pod := range v.PodsOf(cmp.Or(c.From, c.Ref)) {
			isRemoved := pod.Spec.Ordinal >= set.Replicas() && !pod.Spec.Stop
			if isRemoved && v.HasRoles(pod) && !pod.IsPrimary() {
				replicas = append(replicas, pod)
			}
		}
	}
	return replicas
}
