package object

import (
	"fmt"
	"time"
)

// ScaleHold is a number of pods that a user has set for an autoscaled workload. Like a pause, it is an operational
// field, so applies, reverts and rollbacks keep it, even if they remove the autoscale block.
type ScaleHold struct {
	Replicas int       `json:"replicas"`
	Since    time.Time `json:"since,omitzero"`
}

// HoldOf returns the hold of an object, or nil.
func HoldOf(o Object) *ScaleHold {
	switch o := o.(type) {
	case *Deployment:
		return o.Spec.Hold
	case *StatefulSet:
		return o.Spec.Hold
	}
	return nil
}

// sameCount reports whether two holds are both nil, or have the same number of pods.
func (h *ScaleHold) sameCount(other *ScaleHold) bool {
	return h == other || h != nil && other != nil && h.Replicas == other.Replicas
}

func (h *ScaleHold) checkReplicas(c *checker, at *step) {
	if h != nil && (h.Replicas < 0 || h.Replicas > maxPods) {
		c.fail(at.to("hold"), "Invalid hold", "The hold has %d pods, but the number must be from 0 to %d.", h.Replicas, maxPods)
	}
}

// scale changes a clone of the ith workload of the operation.
func (o *Operation) scale(w Workload, i int, at time.Time) error {
	r, _ := w.Rollout()
	ref, held := w.Ref(), *r.Hold != nil
	switch {
	case o.Release && (o.Hold || len(o.Replicas) > 0):
		return Errorf(CodeInvalid, ref, "cannot be released and get a number of pods at the same time")
	case o.Release && !held:
		return Errorf(CodeInvalid, ref, "has no hold to release")
	case o.Release:
		*r.Hold = nil
		return nil
	}
	n := o.Replicas[i]
	refuse := func(message, hint string) error {
		command := fmt.Sprintf("berth scale %s/%s=%d -n %s", ref.Kind, ref.Name, n, ref.Namespace)
		return &Error{Code: CodeInvalid, Ref: ref, Message: message, Hint: fmt.Sprintf(hint, command)}
	}
	switch want, _ := w.Pods(); {
	case n < 0:
		return Errorf(CodeInvalid, ref, "cannot have %d pods", n)
	case !o.Hold && held:
		return refuse(fmt.Sprintf("has its number of pods held at %d", want), "To hold another number, run: %s --hold")
	case !o.Hold && r.Autoscale != nil:
		return refuse("is autoscaled, so its number of pods can only be held", "To suspend autoscaling until you release the hold, run: %s --hold")
	case o.Hold && !held && r.Autoscale == nil:
		return refuse("is not autoscaled, so its number of pods cannot be held", "To set the number until the next apply, run: %s")
	case want == n && held == o.Hold:
		return Errorf(CodeInvalid, ref, "has %d replicas already", n)
	case o.Hold:
		*r.Hold = &ScaleHold{Replicas: n, Since: at.UTC().Truncate(time.Second)}
	default:
		*r.Replicas, *r.KeepsReplicas = n, false
	}
	return nil
}
