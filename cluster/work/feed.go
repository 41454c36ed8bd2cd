package work

import (
	"maps"
	"reflect"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Seed adds all instances of types with a controller. A new leader calls it once.
func (q *Queue) Seed(v *state.Snapshot, now time.Time) {
	for t := range state.All[*object.ResourceType](v, object.KindResourceType) {
		q.addAll(v, t, now)
	}
}

func (q *Queue) addAll(v *state.Snapshot, t *object.ResourceType, now time.Time) {
	if t.Spec.Controller == "" {
		return
	}
	for o := range state.All[*object.Instance](v, object.InstanceKind(t.Name)) {
		if !o.Status.Cleaned {
			q.Add(t.Name, o.Ref(), now)
		}
	}
}

// Observe adds the instances whose controllers should see an event: something has changed in the
// instance, in one of its pods, in its history, or in its type. v is the state after the event.
func (q *Queue) Observe(v *state.Snapshot, e state.Event, now time.Time) {
	switch typ := e.Ref.Kind.Type(); {
	case e.Ref.Kind == object.KindResourceType:
		t, ok := e.After.(*object.ResourceType)
		switch {
		case !ok || t.Spec.Controller == "":
			q.Close(e.Ref.Name)
		case e.Part != object.PartStatus:
			q.addAll(v, t, now)
		}
	case typ != "" && (e.After == nil || e.After.(*object.Instance).Status.Cleaned):
		q.Remove(typ, e.Ref)
	case typ != "":
		if t := controlledType(v, typ); t != nil && concernsController(t, e) {
			q.Add(typ, e.Ref, now)
		}
	case e.Ref.Kind == object.KindNode:
		q.observeNode(v, e)
	case e.Ref.Kind == object.KindPod && v.Count(object.KindResourceType) > 0:
		if processEnded(e) {
			q.Abandon(e.Ref)
		}
		o := e.After
		if o == nil {
			o = e.Before
		}
		q.addInstanceOf(v, o, now)
	case e.Ref.Kind == object.KindVolume && e.After != nil && lastRestore(e.Before) != lastRestore(e.After):
		o := e.After
		if set, ok := v.Get(o.(*object.PersistentVolume).Spec.Of); ok {
			o = set
		}
		q.addInstanceOf(v, o, now)
	}
}

// addInstanceOf adds the instance that an object belongs to, if it has a controller.
func (q *Queue) addInstanceOf(v *state.Snapshot, o object.Object, now time.Time) {
	in, ok := state.Find[*object.Instance](v, v.InstanceOf(o))
	if ok && !in.Status.Cleaned && controlledType(v, in.Kind.Type()) != nil {
		q.Add(in.Kind.Type(), in.Ref(), now)
	}
}

// processEnded reports whether a pod has ended, its node is lost, or a container has started again.
func processEnded(e state.Event) bool {
	after, ok := e.After.(*object.Pod)
	if !ok || after.Terminal() {
		return true
	}
	before, ok := e.Before.(*object.Pod)
	return ok && restarts(before) != restarts(after)
}

func restarts(p *object.Pod) (n int) {
	for i := range p.Status.Containers {
		n += p.Status.Containers[i].Restarts
	}
	return n
}

// controlledType returns a type that has a controller, or nil.
func controlledType(v *state.Snapshot, name string) *object.ResourceType {
	t, ok := state.Find[*object.ResourceType](v, object.Ref{Kind: object.KindResourceType, Name: name})
	if !ok || t.Spec.Controller == "" {
		return nil
	}
	return t
}

// concernsController reports whether a controller has to see an event about its instance. Its own
// results do not bring the instance back: it would be called without end if each has a new time.
func concernsController(t *object.ResourceType, e state.Event) bool {
	before, ok := e.Before.(*object.Instance)
	if !ok {
		return true
	}
	after := e.After.(*object.Instance)
	switch {
	case e.Part == object.PartStatus:
		return !before.Status.Deleting.Equal(after.Status.Deleting)
	case after.ChangedBy != t.Spec.Controller, !maps.Equal(before.Spec.Vars, after.Spec.Vars):
		return true
	}
	return !reflect.DeepEqual(before.Spec.Secrets, after.Spec.Secrets)
}
