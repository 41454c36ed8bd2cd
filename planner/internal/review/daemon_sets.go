package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfIdleDaemonSets warns of daemon sets whose constraints and tolerations exclude all nodes.
func (rv *reviewer) warnOfIdleDaemonSets(v *state.Snapshot, p *object.Plan) {
	for set := range query.WrittenBy[*object.DaemonSet](p) {
		if len(query.NodesFor(v, set)) == 0 {
			rv.warn(set.Ref(), "pod", "Runs on no node", "Its constraint and tolerate blocks exclude all %d nodes, so no pod starts. It will run on matching nodes that join later.", v.Count(object.KindNode))
		}
	}
}
