package rights

import (
	"reflect"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/object"
)

// ReadsObject reports whether the identity may know of an object, which may exist or be planned.
func (x *View) ReadsObject(r object.Ref) bool {
	return x.ReadsRef(r) || !readByContent(r.Kind) && x.ReadsPlanned(r)
}

const unreadableWorkload = "it concerns a workload that you may not read"

// Reason returns a message about a workload that a revision has restarted, or a general one if it
// names a workload that the identity may not read: the rest of it is about that workload's pods.
func (x *View) Reason(message string) string {
	if x.Text(message) != message {
		return unreadableWorkload
	}
	return message
}

// trimRestarted leaves out what a revision, or an event about one, says about workloads that it
// restarts or preempts without changing them, if the identity may not read these.
func (x *View) trimRestarted(o object.Object) object.Object {
	switch o := o.(type) {
	case *object.Event:
		if o.Spec.Reason == object.EventPreempted { // it names the pod that has got the room
			n := *o
			n.Spec.Message = x.Text(o.Spec.Message)
			return &n
		}
		if o.Spec.About.Kind == object.KindRevision && x.Reason(o.Spec.Message) != o.Spec.Message {
			n := *o
			n.Spec.Message = x.Reason(o.Spec.Message)
			return &n
		}
	case *object.Revision:
		// The object of a readable change need not exist: it may come with a later wave, or be reverted.
		changed := sync.OnceValue(func() map[object.Ref]bool { return x.readableChanges(o) })
		unread := func(r object.Ref) bool { return !x.ReadsObject(r) && !changed()[r] }
		if x.Reason(o.Status.Message) == o.Status.Message && !unread(o.Status.Object) &&
			!slices.ContainsFunc(o.Status.Awaits, func(a object.AwaitedRestart) bool { return unread(a.Workload) }) &&
			!slices.ContainsFunc(o.Spec.Victims, func(a object.PlannedVictim) bool { return unread(a.Workload) }) &&
			!slices.ContainsFunc(o.Status.Victims, func(a object.Victim) bool { return unread(a.Workload) }) &&
			!slices.ContainsFunc(o.Status.Degraded, func(a object.Availability) bool { return unread(a.Workload) }) &&
			!slices.ContainsFunc(o.Spec.Promise, func(a object.Availability) bool { return unread(a.Workload) }) {
			return o
		}
		n := *o
		x.keepReadable(reflect.ValueOf(&n.Spec).Elem())
		x.keepReadable(reflect.ValueOf(&n.Status).Elem())
		n.Status.Awaits = slices.DeleteFunc(slices.Clone(o.Status.Awaits), func(a object.AwaitedRestart) bool { return unread(a.Workload) })
		n.Spec.Changes, n.Status.Opened = o.Spec.Changes, o.Status.Opened // Trim has rules of its own for these
		n.Spec.Placements, n.Spec.Unchecked, n.Status.Message = x.placements(o.Spec.Placements), nil, x.Reason(o.Status.Message)
		n.Status.Deviations = slices.DeleteFunc(slices.Clone(o.Status.Deviations), func(d object.Deviation) bool { return !x.readsPod(d.Pod) })
		if unread(n.Status.Object) {
			n.Status.Object, n.Status.Message, n.Status.LastLog = object.Ref{}, unreadableWorkload, nil
		}
		return &n
	}
	return o
}

// readableChanges returns the objects of those changes of a revision that the identity may read.
func (x *View) readableChanges(r *object.Revision) map[object.Ref]bool {
	out := make(map[object.Ref]bool, len(r.Spec.Changes))
	for _, c := range r.Spec.Changes {
		if x.readsChange(c) {
			out[c.Ref] = true
		}
	}
	return out
}
