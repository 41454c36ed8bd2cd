package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// drainOutages returns the workloads that have too few ready pods when a drain has ended and its nodes are shut down.
// A workload that had too few before is among them only if it loses another one. The ingresses follow if no ingress
// node is left.
func drainOutages(before, after *state.Snapshot, s scope, o *object.Operation) (out object.DrainOutages) {
	if o == nil || o.Name != object.OperationDrain {
		return nil
	}
	var staying []object.Ref
	for _, n := range o.On {
		staying = append(staying, after.ServingOn(n.Name)...)
	}
	for _, workload := range sortedRefs(s) {
		is, short := after.OutageOf(workload, nil)
		if !short {
			continue
		}
		if was, _ := before.OutageOf(workload, nil); is.Ready < was.Ready || slices.Contains(staying, workload) {
			out = append(out, is)
		}
	}
	for _, n := range o.On {
		if ingresses := after.IngressOutages(n.Name, nil); len(ingresses) > 0 {
			return append(out, ingresses...)
		}
	}
	return out
}

// ingressNodeGaps returns a gap for each ingress that loses the last node that can serve it.
func ingressNodeGaps(before, after *state.Snapshot) (gaps []object.Gap) {
	if before.Count(object.KindIngress) == 0 {
		return nil
	}
	losesAll := func(serves func(*object.Node) bool) bool { return !hasNode(after, serves) && hasNode(before, serves) }
	losesPorts, losesSecrets := losesAll((*object.Node).ListensForIngress), losesAll((*object.Node).ServesIngress)
	if !losesPorts && !losesSecrets {
		return nil
	}
	for in := range state.All[*object.Ingress](after, object.KindIngress) {
		if losesPorts || len(in.SecretRefs()) > 0 {
			gaps = append(gaps, object.Gap{Ref: in.Ref(), Lasting: true, NoNode: true})
		}
	}
	return gaps
}

// hasNode reports whether a node that is not lost passes a test.
func hasNode(v *state.Snapshot, test func(*object.Node) bool) bool {
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition != object.NodeLost && test(n) {
			return true
		}
	}
	return false
}
