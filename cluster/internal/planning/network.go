package planning

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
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
	if n := networkOf(r.State); n.Access == "" && r.May.All() {
		out = append(out, monitor.Exposures(&n, nodes)...)
	}
	return out
}

// networkOf returns the specification of the cluster's network, which is empty if there is none yet.
func networkOf(v *state.Snapshot) object.NetworkSpec {
	if n, ok := state.Find[*object.Network](v, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}); ok {
		return n.Spec
	}
	return object.NetworkSpec{}
}

// keepMode ignores the mode auto of an older client if a newer release has set up the network. Such a client sends
// it for every block without a mode, and would end the tunnel.
func keepMode(r caller.Reader, req *plan.Request) {
	if r.Who.Format >= object.NetworkAccessSince || networkOf(r.State).Access == "" {
		return
	}
	for _, d := range append(slices.Clip(req.Stacks), *cmp.Or(req.Desired, &plan.Desired{})) {
		for i, x := range d.Objects {
			if n, ok := x.Object.(*object.Network); ok && n.Spec.Mode == "auto" {
				d.Objects[i].Ignore = append(d.Objects[i].Ignore, "mode")
			}
		}
	}
}

// keepAccess gives the network in new revisions its current access, which the plans of older clients lack.
func keepAccess(v *state.Snapshot, c *object.Changeset) {
	for _, rev := range revisionsIn(c) {
		for i := range rev.Spec.Changes {
			for _, side := range []*object.Any{&rev.Spec.Changes[i].Before, &rev.Spec.Changes[i].After} {
				if n, ok := side.Object.(*object.Network); ok && n.Spec.Access == "" {
					kept := *n
					kept.Spec.Access = networkOf(v).Access
					side.Object = &kept
				}
			}
		}
	}
}
