package client

import (
	"context"
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// Replacement is how a pod is replaced on request.
type Replacement struct {
	Pod        *object.Pod
	StopsFirst bool   // the pod stops before its replacement starts
	Cost       string // a sentence about what its workload lacks meanwhile; empty if nothing
}

// PlanReplacement returns how to replace a pod. With now, the pod does not wait for its replacement.
func (c *Client) PlanReplacement(ctx context.Context, pod *object.Pod, now bool) (Replacement, error) {
	stops := func(format string, a ...any) (Replacement, error) {
		return Replacement{Pod: pod, StopsFirst: true, Cost: fmt.Sprintf(format, a...)}, nil
	}
	switch {
	case pod.Owner.IsZero():
		return stops("%s belongs to no workload: it is not replaced.", pod.Ref())
	case pod.Owner.Kind == object.KindJob:
		return stops("This ends the run of %s as failed.", pod.Owner)
	case pod.Spec.Node == "":
		return stops("") // it does not run yet
	case pod.Owner.Kind.PerNode():
		return stops("%s stops its pod on %s before it starts the new one there.", pod.Owner, pod.Spec.Node)
	}
	set, err := Get[object.Workload](ctx, c, pod.Owner)
	if err == nil && !set.Head().Owner.IsZero() {
		set, err = Get[object.Workload](ctx, c, set.Head().Owner)
	}
	if err != nil {
		return Replacement{}, err
	}
	want, have := set.Pods()
	ready, members := have.Ready, "members"
	if pod.Status.Ready && ready > 0 {
		ready--
	}
	if want == 1 {
		members = "member"
	}
	switch _, first := object.StopsFirst(set); {
	case pod.Owner.Kind == object.KindStatefulSet:
		return stops("%s stops %s before it starts it again: %d of %d %s ready until then.", set.Ref(), pod.Name, ready, want, members)
	case first && want == 1:
		return stops("%s stops its pod before it starts the new one: it has none in between.", set.Ref())
	case now, pod.Tied(): // the masters move no pod whose data is on its node
		return stops("%s has %d of %d pods ready until the new one is.", set.Ref(), ready, want)
	}
	return Replacement{Pod: pod}, nil
}

// ReplacePod asks the masters to replace a pod, and returns the pod with that request.
func (c *Client) ReplacePod(ctx context.Context, r Replacement) (*object.Pod, error) {
	return Update(ctx, c, r.Pod.Ref(), func(p *object.Pod) error {
		switch {
		case p.Created != r.Pod.Created:
			return object.Errorf(object.CodeConflict, p.Ref(), "was replaced in the meantime")
		case r.StopsFirst:
			p.Spec.Stop, p.Spec.StopWhy = true, object.StopRequested
		default:
			p.Spec.Move, p.Spec.StopWhy = true, "deleted on request; another pod has replaced it"
		}
		return nil
	})
}
