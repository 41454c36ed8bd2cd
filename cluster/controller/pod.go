package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/podtemplate"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// pods is the controller of declared pods: it stores a pod's template once and refers to it, copies
// its requests, and pins the versions of what it reads. Until then the pod is not scheduled.
// Declared pods are never replaced; when their node is lost, the node controller only marks them.
type pods struct{}

func (pods) Name() string { return "pod" }

func (pods) Inputs() []Input {
	return append(reloadInputs(func(v *state.Snapshot, read object.Ref) []object.Ref {
		var keys []object.Ref
		for t := range v.Readers(read, object.KindTemplate) {
			for p := range v.PodsFrom(t) {
				if p.Owner.IsZero() {
					keys = append(keys, p.Ref())
				}
			}
		}
		return keys
	}), Input{Kind: object.KindPod, Keys: func(_ *state.Snapshot, e state.Event) []object.Ref {
		if p, ok := e.After.(*object.Pod); ok && p.Spec.Pod != nil {
			return []object.Ref{e.Ref}
		}
		return nil
	}})
}

func (pods) Outputs() []object.Kind {
	return []object.Kind{object.KindPod, object.KindTemplate, object.KindContent, object.KindEvent, object.KindNamespace}
}

func (pods) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (Result, error) {
	w := reconcile.NewWork("pod", v, now)
	p, ok := state.Find[*object.Pod](v, key)
	if !ok || p.Spec.Stop {
		return w.Finish()
	}
	if p.Spec.Pod == nil {
		if t := v.Template(p); t != nil && p.Owner.IsZero() {
			reloadPods(w, key, t, []*object.Pod{p})
		}
		return w.Finish()
	}
	after, problem := podtemplate.AdmitPod(w, p)
	if problem != nil && p.Terminal() { // a revert has restored it, and it must not run again
		return w.Finish()
	} else if problem != nil {
		w.WakeIn(reconcile.RetryDelay)
		if p.Status.Reason != problem.Reason || p.Status.Message != problem.Message {
			after.Status = object.PodStatus{Phase: object.PodPending, Reason: problem.Reason, Message: problem.Message, Since: now}
			w.Changes.UpdateStatus(p, after)
		}
		return w.Finish()
	}
	w.SetReason("%s is ready to be scheduled", p.Name)
	w.Changes.Update(p, after)
	if p.Status.Reason == object.ReasonConfig || p.Status.Reason == object.ReasonQuota {
		after.Status = object.PodStatus{Phase: object.PodPending, Since: now}
		w.Changes.UpdateStatus(p, after)
	}
	return w.Finish()
}

// MissingKey returns why pods of a template cannot read the config maps and secrets that get returns;
// "" if they can.
func MissingKey(get func(object.Ref) (object.Object, bool), namespace string, t *object.PodTemplate) string {
	if f := podtemplate.CheckKeys(get, namespace, t); f != nil {
		return f.Message
	}
	return ""
}
