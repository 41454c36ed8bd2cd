package apply

import (
	"context"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// planBegunDrain returns a plan for a node that is drained already, for which the masters make none. Its forecast has the
// outages of the pods that stay. The masters' current outages cannot serve as a forecast: they include pods that are
// still moving, and leave out all workloads until the node has left its load balancers.
func (a *api) planBegunDrain(ctx context.Context, drain *object.Operation) (*object.Plan, error) {
	var all []object.Object
	for _, kind := range []object.Kind{object.KindNode, object.KindDeployment, object.KindReplicaSet, object.KindStatefulSet, object.KindTemplate, object.KindPod} {
		objects, err := list[object.Object](ctx, a, kind, client.ListOptions{Rows: kind == object.KindPod})
		if err != nil {
			return nil, err
		}
		all = append(all, objects...)
	}
	v, node := state.Load(0, all).Snapshot(), drain.On[0].Name
	stays := map[object.Ref]bool{}
	for pod := range v.PodsOn(node) {
		if pod.Tied() || pod.Owner.IsZero() {
			stays[v.WorkloadOf(pod)] = true
		}
	}
	p := &object.Plan{Operation: drain}
	for _, workload := range v.ServingOn(node) {
		if outage, short := v.OutageOf(workload, nil); short && stays[workload] {
			p.Forecast.Outages = append(p.Forecast.Outages, outage)
		}
	}
	return p, nil
}
