package dns

import (
	"net/netip"

	"github.com/berthdev/berth/cluster/object"
)

// ingressNodesName is the name of the ingress nodes below the cluster's domain.
const ingressNodesName = "ingress-nodes"

// ingressAddresses returns the IP addresses that the nodes with the ingress label advertise. It includes lost nodes,
// because the members of an election must still know each other when a partition ends while the masters are down.
func ingressAddresses(nodes []*object.Node) (addresses []netip.Addr) {
	for _, n := range nodes {
		if !n.ServesIngress() {
			continue
		}
		if api, err := netip.ParseAddrPort(n.Status.Address); err == nil {
			addresses = append(addresses, api.Addr().Unmap())
		}
	}
	return addresses
}
