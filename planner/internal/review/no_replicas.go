package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfNoReplicas warns of workloads that lose their autoscale block while they have no pods.
func (rv *reviewer) warnOfNoReplicas(_ *state.Snapshot, p *object.Plan) {
	for i := range p.Changes {
		x := &p.Changes[i]
		w, ok := x.After.Object.(object.Workload)
		if !ok || object.AutoscaleOf(x.Before.Object) == nil {
			continue
		}
		if r, _ := w.Rollout(); r.Autoscale == nil && *r.KeepsReplicas && *r.Replicas == 0 {
			rv.warn(x.Ref, "", "Workload stays without pods", "Autoscaling has removed all of its pods, and without the autoscale block it keeps that number. To start pods, set replicas.")
		}
	}
}
