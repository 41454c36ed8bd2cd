package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfCrowding warns of a change that gives a workload more pods than nodes they can run on, so
// that some of them write the same directory.
func (rv *reviewer) warnOfCrowding(v *state.Snapshot, p *object.Plan) {
	for w, x := range query.WrittenBy[object.Workload](p) {
		pods, nodes, dir := crowdedDirectory(v, w)
		if _, _, before := crowdedDirectory(v, x.Before.Object); dir == "" || before != "" {
			continue
		}
		rv.warn(x.Ref, "", "Pods write one directory", "%d pods can go to %d of the nodes, so some of them write %s at the same time. Run at most one pod for each node, or set shared = true on the volume to allow this.", pods, nodes, dir)
	}
}

// crowdedDirectory returns a directory that several pods of a workload write on one node, since
// there are fewer nodes for them than pods; "" if there is none.
func crowdedDirectory(v *state.Snapshot, o object.Object) (pods, nodes int, dir string) {
	w, ok := o.(object.Workload)
	if !ok || w.PerNode() || w.Template() == nil {
		return 0, 0, ""
	}
	dirs := w.Template().WritesDirectories()
	if pods, _ = w.Pods(); pods > 1 && len(dirs) > 0 {
		if nodes = len(query.NodesFor(v, w)); nodes > 0 && pods > nodes {
			return pods, nodes, dirs[0]
		}
	}
	return 0, 0, ""
}
