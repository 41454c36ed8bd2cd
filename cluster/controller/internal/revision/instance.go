package revision

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// instanceDeadline is how long the controller of a resource type may take to make an instance ready.
const instanceDeadline = 10 * time.Minute

// instancesHealth returns the health of the instances of resource types whose last objects are in a
// wave: if the controller of their type reports whether they are ready, the next wave waits for that.
func (a *reconciler) instancesHealth(wave []*object.RevisionChange) gate {
	worst := gate{}
	if a.rev.Spec.Cause == object.CauseRevert {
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

func (a *reconciler) instanceHealth(r object.Ref) gate {
	in, ok := state.Find[*object.Instance](a.State, r)
	if !ok {
		return gate{}
	}
	t, ok := state.Find[*object.ResourceType](a.State, in.TypeRef())
	if !ok || !t.Controlled(object.ReadyVariable) || in.Spec.Controlled[object.ReadyVariable] == "true" {
		return gate{}
	}
	end := a.StartDeadlineAfter(a.status.Since, instanceDeadline)
	if a.Now.Before(end) {
		return a.waitForTime(end)
	}
	return gate{kind: gateFailed, Failure: reconcile.Failure{Reason: health.ReasonDeadline,
		Message: fmt.Sprintf("its controller %s did not report it ready within %s", t.Spec.Controller, object.Duration(instanceDeadline))}}
}

// awaitsCleanup reports whether the deletion of an object has to wait: its instance is deleted by the
// same revision, and the controller of the type has not cleaned up yet. The first call asks it to.
func (a *reconciler) awaitsCleanup(o object.Object) bool {
	x, ok := o.(*object.Instance)
	if !ok {
		x, ok = state.Find[*object.Instance](a.State, o.Head().Instance)
		if c := a.change(o.Head().Instance); !ok || c == nil || c.Op != object.OpDelete || !c.To.IsZero() {
			return false
		}
	}
	if x.Status.Cleaned && x.Status.Revision == a.rev.Name || a.State.ControllerOf(x) == "" {
		return false
	}
	if x.Status.Revision != a.rev.Name && !a.HasChange(x.Ref()) {
		status := x.Status
		status.Deleting, status.Revision, status.Cleaned = a.Now, a.rev.Name, false
		a.Changes.SetStatus(x, &status)
	}
	if a.cleanedUp == nil {
		a.cleanedUp = x
	}
	return true
}
