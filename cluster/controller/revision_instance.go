package controller

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// instanceDeadline is how long the controller of a resource type may take to make an instance ready.
const instanceDeadline = 10 * time.Minute

// instancesHealth returns the health of the instances of resource types whose last objects are in a
// wave: if the controller of their type reports whether they are ready, the next wave waits for that.
func (a *revisionReconciler) instancesHealth(wave []*object.RevisionChange) gate {
	worst := gate{}
	if a.rev.Spec.Cause == causeRevert {
		return worst
	}
	last := map[object.Ref]int{} // the last wave of each instance
	for i := range a.rev.Spec.Changes {
		if c := &a.rev.Spec.Changes[i]; c.Op != object.OpDelete {
			if in := instanceOf(c); !in.IsZero() {
				last[in] = max(last[in], c.Wave)
			}
		}
	}
	seen := map[object.Ref]bool{}
	for _, c := range wave {
		in := instanceOf(c)
		if in.IsZero() || last[in] > c.Wave || seen[in] || !a.awaits(c) {
			continue
		}
		seen[in] = true
		if g := a.instanceHealth(in); g.kind > worst.kind {
			worst, worst.object = g, in
		}
	}
	return worst
}

// instanceOf returns the instance that a change is one of, directly or as an object that it makes.
func instanceOf(c *object.RevisionChange) object.Ref {
	if c.Ref.Kind.Type() != "" {
		return c.Ref
	}
	if c.After.IsZero() {
		return object.Ref{}
	}
	return c.After.Head().Instance
}

func (a *revisionReconciler) instanceHealth(r object.Ref) gate {
	in, ok := state.Find[*object.Instance](a.v, r)
	if !ok {
		return gate{}
	}
	t, ok := state.Find[*object.ResourceType](a.v, in.TypeRef())
	if !ok || !t.Controlled(object.ReadyVariable) || in.Spec.Controlled[object.ReadyVariable] == "true" {
		return gate{}
	}
	end := a.startDeadlineAfter(a.status.Since, instanceDeadline)
	if a.now.Before(end) {
		return a.waitForTime(end)
	}
	return gate{kind: gateFailed, failure: failure{reason: ReasonDeadline,
		message: fmt.Sprintf("its controller %s did not report it ready within %s", t.Spec.Controller, object.Duration(instanceDeadline))}}
}
