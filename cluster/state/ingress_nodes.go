package state

import "github.com/berthdev/berth/cluster/object"

// IngressOutages returns an outage for each ingress if no other node can take over from an ingress node that is shut
// down. If isSilent is not nil, the nodes for which it returns true do not count.
func (v *Snapshot) IngressOutages(node string, isSilent func(node string) bool) (outages object.DrainOutages) {
	leaving, ok := Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node})
	if !ok || !leaving.ListensForIngress() || leaving.Status.Condition == object.NodeLost {
		return nil
	}
	var silent []string
	for n := range All[*object.Node](v, object.KindNode) {
		if !n.TakesOverIngress(leaving) {
			continue
		}
		if isSilent == nil || !isSilent(n.Name) {
			return nil
		}
		silent = append(silent, n.Name)
	}
	for in := range v.List(object.KindIngress) {
		outages = append(outages, object.DrainOutage{Workload: in.Ref(), NoNode: true, Silent: silent})
	}
	return outages
}
