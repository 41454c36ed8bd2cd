package review

import (
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/words"
)

// warnOfMovedHostPorts warns if a workload gets its host ports on more new nodes than its growth explains.
func (rv *reviewer) warnOfMovedHostPorts(v *state.Snapshot, p *object.Plan) {
	targets, former := map[object.Ref][]string{}, map[object.Ref]object.Ref{}
	for _, x := range p.Forecast.Placements {
		if !x.Temporary && x.Workload.Kind.Rolls() && !x.Workload.Kind.PerNode() {
			targets[x.Workload], former[x.Workload] = append(targets[x.Workload], x.Node), x.Workload
		}
	}
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Moved() {
			former[c.Ref] = c.From
		}
	}
	planned := rv.after
	for _, ref := range slices.SortedFunc(maps.Keys(targets), object.Ref.Compare) {
		before, existed := state.Find[object.Workload](v, former[ref])
		after, stays := planned.Get(ref).(object.Workload)
		if !existed || !stays || !before.Template().HasHostPorts() || !after.Template().HasHostPorts() || !rv.reads(ref) {
			continue
		}
		had := map[string]bool{}
		for pod := range v.PodsFor(before.Ref()) {
			if pod.Spec.Node != "" && !pod.Spec.Stop && !pod.Terminal() && !pod.IsRun() {
				had[pod.Spec.Node] = true
			}
		}
		added := slices.DeleteFunc(targets[ref], func(node string) bool { return had[node] })
		slices.Sort(added)
		if want, _ := after.Pods(); len(had) > 0 && len(added) > max(0, want-len(had)) {
			rv.add(object.Diagnostic{Summary: "Host port changes its node", Address: ref.Address(),
				Detail: fmt.Sprintf("%s has host ports on %s, but new pods will run on %s. Clients have to use the new address. A pod keeps its node only if it fits there and the old pod stops first.",
					ref, words.FirstOf(slices.Sorted(maps.Keys(had)), ", "), words.FirstOf(added, ", "))})
		}
	}
}
