package api

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// awaitsBalancers returns an outage while a drained node is leaving its load balancers. The last ingress node never
// leaves them, and a silent one cannot report that it has.
func awaitsBalancers(v *state.Snapshot, node object.Ref) object.DrainOutages {
	n, ok := state.Find[*object.Node](v, node)
	if !ok || !n.Spec.Drain || !n.ListensForIngress() || !n.Status.Network.InRotation {
		return nil
	}
	silent := n.Status.Condition == object.NodeLost || !n.Status.SilentSince.IsZero()
	if silent || len(v.IngressOutages(n.Name, nil)) > 0 {
		return nil
	}
	for in := range v.List(object.KindIngress) {
		return object.DrainOutages{{Workload: in.Ref(), InRotation: true}} // one stands for all
	}
	return nil
}

// ingressOutagesSince returns the ingresses that have no node without some nodes, and without those that have not
// reported since a time.
func (s *Server) ingressOutagesSince(v *state.Snapshot, asked time.Time, without []object.Ref) object.DrainOutages {
	isSilent := func(node string) bool {
		at, index := s.LastReport(node)
		return at.Before(asked) || index > v.Index()
	}
	for _, node := range without {
		if outages := v.IngressOutages(node.Name, isSilent); len(outages) > 0 {
			return outages
		}
	}
	return nil
}
