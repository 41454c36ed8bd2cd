package rights

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// forwardsPorts returns the missing rights for the ports that a change adds to an ingress. The network's
// node ports are open to all who can write services. Any other port may belong to a program of the machine,
// whose clients the ingress would get while that program is stopped, so it needs access to the node.
func (x *View) forwardsPorts(before object.Object, after *object.Ingress) []*Missing {
	var network object.NetworkSpec
	if n, ok := state.Find[*object.Network](x.v, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}); ok {
		network = n.Spec
	}
	first, last, _ := network.PortRange()
	var out []*Missing
	for _, p := range after.Spec.Ports {
		if p.Port >= first && p.Port <= last || slices.Contains(object.NodePorts(before), p.Claim()) {
			continue
		}
		right := on(object.MayWrite, after.Ref())
		right.Host = true
		out = append(out, x.Need(after.Ref(), "change", right, fmt.Sprintf("it opens port %s of the ingress nodes, which is outside the node ports %d-%d", p.Claim(), first, last)))
	}
	return out
}

// sharesWildcard returns the missing right to open a wildcard to further namespaces.
func (x *View) sharesWildcard(before object.Object, after *object.Ingress) *Missing {
	var approved []string
	if was, ok := before.(*object.Ingress); ok && was.Spec.Host == after.Spec.Host {
		approved = was.Spec.ShareWith
	}
	if !slices.ContainsFunc(after.Spec.ShareWith, func(name string) bool { return !slices.Contains(approved, name) }) {
		return nil
	}
	return x.Need(after.Ref(), "change", administer, "share_with lets other namespaces serve the hosts of "+after.Spec.Host)
}

// whyTaken explains that an ingress of another namespace has the requests for a host.
func whyTaken(claimant, owner *object.Ingress) string {
	why := "requests for " + claimant.Spec.Host + " belong to another namespace"
	if strings.HasPrefix(owner.Spec.Host, "*.") && owner.Spec.Host != claimant.Spec.Host {
		why += ", unless an administrator adds " + claimant.Namespace + " to share_with of its wildcard"
	}
	return why
}
