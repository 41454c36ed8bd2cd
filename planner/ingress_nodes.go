package planner

import "github.com/berthdev/berth/cluster/object"

// warnOfUnservedIngresses warns of the ingresses that a plan writes while the cluster has no ingress node. A plan
// with errors writes none.
func (c *check) warnOfUnservedIngresses(p *object.Plan) {
	for in := range writtenBy[*object.Ingress](p) {
		if c.diags.HasErrors() || c.hasIngressNode() {
			return
		}
		c.warn(in.Ref(), "", "No node serves this ingress", "The cluster has no working ingress node, so no request can arrive. "+
			`An administrator can add one with: node "NAME" { labels = { %q = "true" } }`, object.LabelIngress)
	}
}

func (c *check) hasIngressNode() bool {
	for o := range c.after.All(object.KindNode) {
		n := o.(*object.Node)
		if stored, ok := c.after.Base.Get(n.Ref()); ok { // a planned node has no status
			n = &object.Node{Meta: n.Meta, Status: stored.(*object.Node).Status}
		}
		if n.ListensForIngress() && n.Status.Condition != object.NodeLost {
			return true
		}
	}
	return false
}
