package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// instances is the controller of instances of resource types that are being deleted. These stay, with
// all that they make, until the controller of their type has cleaned up.
type instances struct{}

func (instances) Name() string { return string(object.KindResource) }

func (instances) Inputs() []Input {
	in := []Input{
		{Kind: object.KindResource, Keys: func(_ *state.Snapshot, e state.Event) []object.Ref {
			if x, ok := e.After.(*object.Instance); ok && !x.Status.Deleting.IsZero() {
				return []object.Ref{e.Ref}
			}
			return nil
		}},
		{Kind: object.KindResourceType, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			return deletedInstances(v, func(x *object.Instance) bool { return x.TypeRef() == e.Ref })
		}},
		{Kind: object.KindRevision, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			if r, ok := e.After.(*object.Revision); ok && !r.Status.Phase.Final() {
				return nil
			}
			return deletedInstances(v, func(x *object.Instance) bool { return x.Status.Revision == e.Ref.Name })
		}},
	}
	for _, k := range object.Workloads() {
		in = append(in, Input{Kind: k, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			if e.After != nil || !e.Before.Head().Owner.IsZero() {
				return nil
			}
			return deletedInstances(v, func(*object.Instance) bool { return true }) // it may have been a controller
		}})
	}
	return in
}

// deletedInstances returns the instances that are being deleted and fulfil a condition.
func deletedInstances(v *state.Snapshot, is func(*object.Instance) bool) []object.Ref {
	var out []object.Ref
	for x := range state.All[*object.Instance](v, object.KindResource) {
		if !x.Status.Deleting.IsZero() && is(x) {
			out = append(out, x.Ref())
		}
	}
	return out
}

func (instances) Outputs() []object.Kind {
	out := []object.Kind{object.KindEvent}
	for _, k := range object.Kinds() {
		if k.Declared && k.Namespaced {
			out = append(out, k.Kind)
		}
	}
	return out
}

func (instances) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (Result, error) {
	w := reconcile.NewWork("resource", v, now)
	x, ok := state.Find[*object.Instance](v, key)
	if !ok || x.Status.Deleting.IsZero() {
		return w.Finish()
	}
	status := x.Status
	if r, ok := state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: status.Revision}); status.Revision != "" && (!ok || r.Status.Phase.Final()) {
		// A newer revision wants the instance, or will delete it itself.
		w.SetReason("revision %s no longer deletes it", status.Revision)
		status.Deleting, status.Revision, status.Cleaned = time.Time{}, "", false
		reconcile.SetStatus(w, x, &x.Status, &status)
		return w.Finish()
	}
	if !status.Cleaned {
		by, end := v.ControllerOf(x), status.Deleting.Add(object.CleanupTime)
		if by != "" && w.WaitsUntil(end) {
			return w.Finish()
		}
		if by != "" {
			w.RecordEvent(key, reconcile.LevelWarning, "not_cleaned_up", "deleted although its controller %s has not cleaned up within %s", by, object.Duration(object.CleanupTime))
		}
		status.Cleaned = true
	}
	if status.Revision != "" { // which deletes the instance in its order
		reconcile.SetStatus(w, x, &x.Status, &status)
		return w.Finish()
	}
	w.SetReason("its deletion was requested")
	for o := range v.Owned(key) {
		switch made := o.(type) {
		case *object.Pod:
			w.StopPod(made, key.Address()+" was deleted", spare.Removal)
		case *object.PersistentVolume: // its data is kept
			after := volume.Released(made)
			after.Instance = object.Ref{}
			w.Changes.Update(made, after)
		default:
			w.Changes.Delete(o)
		}
	}
	w.Changes.Delete(x)
	return w.Finish()
}
