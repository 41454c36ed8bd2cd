package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// nodesFollowEndpoints checks a change of endpoints: a node gets it as a patch that gives the new lists, and a
// pod that it removes waits for the acknowledgement of this version or a later one.
func nodesFollowEndpoints(e state.Event) error {
	before, _ := e.Before.(*object.Endpoints)
	after, _ := e.After.(*object.Endpoints)
	if before == nil || after == nil {
		return nil
	}
	awaited := cmp.Or(before.Spec.LastRemoval, before.Version)
	for _, was := range before.Spec.Ready {
		if !slices.ContainsFunc(after.Spec.Ready, func(is object.Endpoint) bool { return is.Pod == was.Pod && is.Address == was.Address }) {
			awaited = after.Version
		}
	}
	if got := cmp.Or(after.Spec.LastRemoval, after.Version); got < awaited {
		return fmt.Errorf("%s lost a pod at %d, but pods wait only for %d", e.Ref, awaited, got)
	}
	p := object.DiffEndpoints(before, after)
	if p == nil {
		if before.Stack == after.Stack && before.Owner == after.Owner && maps.Equal(before.Labels, after.Labels) && before.ChangedBy == after.ChangedBy && samePorts(after) {
			return fmt.Errorf("%s has no patch from %+v to %+v", e.Ref, before, after)
		}
		return nil
	}
	if got := p.Apply(before); fmt.Sprint(got.Spec) != fmt.Sprint(after.Spec) {
		return fmt.Errorf("the patch of %s gives %+v, and not %+v", e.Ref, got.Spec, after.Spec)
	}
	return nil
}

// samePorts reports whether all endpoints have the same ports.
func samePorts(e *object.Endpoints) bool {
	all := slices.Concat(e.Spec.Ready, e.Spec.NotReady, e.Spec.Leaving)
	return !slices.ContainsFunc(all, func(x object.Endpoint) bool { return !maps.Equal(x.Ports, all[0].Ports) })
}
