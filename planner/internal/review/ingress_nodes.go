package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfUnservedIngresses warns of the ingresses that a plan writes while the cluster has no ingress node. A plan
// with errors writes none.
func (rv *reviewer) warnOfUnservedIngresses(_ *state.Snapshot, p *object.Plan) {
	for in := range query.WrittenBy[*object.Ingress](p) {
		if rv.isRefused || rv.hasIngressNode() {
			return
		}
		rv.warn(in.Ref(), "", "No node serves this ingress", "The cluster has no working ingress node, so no request can arrive. "+
			`An administrator can add one with: node "NAME" { labels = { %q = "true" } }`, object.LabelIngress)
	}
}

func (rv *reviewer) hasIngressNode() bool {
	for o := range rv.after.All(object.KindNode) {
		n := o.(*object.Node)
		if stored, ok := rv.after.Base.Get(n.Ref()); ok { // a planned node has no status
			n = &object.Node{Meta: n.Meta, Status: stored.(*object.Node).Status}
		}
		if n.ListensForIngress() && n.Status.Condition != object.NodeLost {
			return true
		}
	}
	return false
}
