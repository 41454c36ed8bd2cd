package revision

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
)

// answersUntilSwitch reports whether a change of a revert takes away what answers the requests of a route, while the
// route waits for the pods of its former backend. That is its present backend, or an ingress that has replaced its own.
func (o revertOrder) answersUntilSwitch(reverts []*object.Revision, c *object.RevisionChange) bool {
	replacement, _ := c.Before.Object.(*object.Ingress)
	deletesIngress := replacement != nil && c.Op == object.OpDelete
	if len(o.revived) == 0 || !deletesIngress && !shrinks(c) {
		return false
	}
	for _, r := range reverts {
		for i := range r.Spec.Changes {
			present, _ := r.Spec.Changes[i].Before.Object.(*object.Ingress)
			restored, _ := r.Spec.Changes[i].After.Object.(*object.Ingress)
			if !slices.ContainsFunc(restored.ServicesGainedSince(present), func(s object.Ref) bool { return o.revived[s] }) {
				continue
			}
			if deletesIngress && present == nil && restored.Spec.Host == replacement.Spec.Host {
				return true
			}
			if !deletesIngress && o.isBehind(c.Before.Object, present.ServicesGainedSince(restored)) {
				return true
			}
		}
	}
	return false
}

// shrinks reports whether a change lowers the number of pods of a workload, or deletes it.
func shrinks(c *object.RevisionChange) bool {
	pods := func(side object.Any) (want int) {
		if w, ok := side.Object.(object.Workload); ok {
			want, _ = w.Pods()
		}
		return want
	}
	return c.Ref.Kind.Rolls() && pods(c.After) < pods(c.Before)
}

// isBehind reports whether one of some services selects the pods of a workload, and works.
func (o revertOrder) isBehind(workload object.Object, services []object.Ref) bool {
	for s := range o.v.ServicesFor(workload.Head().Namespace, traffic.PodLabels(workload)) {
		if slices.Contains(services, s.Ref()) && traffic.Serves(o.v, s, "") {
			return true
		}
	}
	return false
}
