package planning

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// networkWarnings returns what a forecast cannot know: broken paths between nodes. It adds what is open or
// unencrypted if the plan changes the network, and for administrators until they have decided about its access.
func networkWarnings(r caller.Reader, p *object.Plan) (out object.Diagnostics) {
	nodes := slices.Collect(state.All[*object.Node](r.State, object.KindNode))
	broken := slices.DeleteFunc(slices.Clone(nodes), func(n *object.Node) bool { return monitor.NetworkProblem(n) == "" })
	if len(broken) > 0 {
		detail := fmt.Sprintf("There is a network problem on %d of %d nodes, so requests can fail although pods are ready.", len(broken), len(nodes))
		if n := broken[0]; r.May.Reads(n) {
			detail += fmt.Sprintf(" Node %s reports that %s. For all reports, run: berth get nodes", n.Name, n.Status.Network.Problem)
		}
		out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Summary: "The pod network is degraded", Detail: detail})
	}
	for i := range p.Changes {
		if n, ok := p.Changes[i].After.Object.(*object.Network); ok {
			return append(out, monitor.Exposures(&n.Spec, nodes)...)
		}
	}
	if n, ok := state.Find[*object.Network](r.State, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}); ok && n.Spec.Access == "" && r.May.All() {
		out = append(out, monitor.Exposures(&n.Spec, nodes)...)
	}
	return out
}
