package controller

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// work collects the changes and the next wake-up time of one Reconcile call.
type work struct {
	v        *state.Snapshot
	now      time.Time
	admitted map[string]state.Usage // by namespace: pods that this changeset admits under a quota
	stopped  map[object.Ref]bool    // pods that this changeset stops: a second write of one would conflict
	Result
}

// newWork returns an empty changeset by the named controller.
func newWork(name string, v *state.Snapshot, now time.Time) *work {
	w := &work{v: v, now: now}
	w.Changes.Author, w.Changes.Time = "controller/"+name, now
	return w
}

// setReason sets the reason of the changeset, unless it has one.
func (w *work) setReason(format string, args ...any) {
	if w.Changes.Reason == "" {
		w.Changes.Reason = fmt.Sprintf(format, args...)
	}
}

// wakeAt requests a reconciliation at t, or earlier if that was requested before. A zero t is
// ignored.
func (w *work) wakeAt(t time.Time) {
	if !t.IsZero() && (w.Wake.IsZero() || t.Before(w.Wake)) {
		w.Wake = t
	}
}

// wakeIn requests a reconciliation after d.
func (w *work) wakeIn(d time.Duration) { w.wakeAt(w.now.Add(d)) }

// expect makes the changeset fail if the object has changed since the snapshot.
func (w *work) expect(o object.Object) {
	w.Changes.Expect = append(w.Changes.Expect, object.Expectation{Ref: o.Ref(), Version: o.Head().Version})
}

// hasChange reports whether the changeset changes an object.
func hasChange(c *object.Changeset, r object.Ref) bool {
	return slices.ContainsFunc(c.Changes, func(x object.Change) bool { return x.Ref == r })
}

// writesOnlyStatus reports whether the changeset writes nothing but an object's status, and events.
func (w *work) writesOnlyStatus(r object.Ref) bool {
	return !slices.ContainsFunc(w.Changes.Changes, func(c object.Change) bool {
		return c.Ref.Kind != object.KindEvent && (c.Ref != r || c.Part != object.PartStatus)
	})
}

// result returns the collected changes. Expectations without changes are dropped.
func (w *work) result() (Result, error) {
	if w.Changes.Empty() {
		w.Changes = object.Changeset{}
	}
	return w.Result, nil
}

// setStatus writes the status of o, of type T, if it has changed.
func setStatus[T any](w *work, o object.Object, was, is *T) {
	if reflect.DeepEqual(was, is) { // most reconciliations change nothing
		return
	}
	w.Changes.SetStatus(o, is)
}

const (
	levelInfo    = "info"
	levelWarning = "warning"
)

// recordEvent records an event.
func (w *work) recordEvent(about object.Ref, level, reason, format string, args ...any) {
	state.Tell(w.v, &w.Changes, about, object.EventSpec{Level: level, Reason: reason, Message: fmt.Sprintf(format, args...), Source: w.Changes.Author, Last: w.now})
}

// stopPod requests that a pod be stopped. A pod without a node is deleted at once.
func (w *work) stopPod(p *object.Pod, why string) {
	if p.Spec.Stop || w.stopped[p.Ref()] {
		return
	}
	if w.stopped == nil {
		w.stopped = map[object.Ref]bool{}
	}
	w.stopped[p.Ref()] = true
	if p.Spec.Node == "" {
		w.Changes.Delete(p)
		return
	}
	c := p.Clone().(*object.Pod)
	c.Spec.Stop, c.Spec.StopWhy = true, why
	w.Changes.Update(p, c)
}

// ownKey returns the key of the changed object itself, for controllers that are woken by their own
// kind.
func ownKey(_ *state.Snapshot, e state.Event) []object.Ref { return []object.Ref{e.Ref} }

// eventObject returns the object of an event: as it is after the event, or before it if it was
// deleted.
func eventObject(e state.Event) object.Object {
	if e.After != nil {
		return e.After
	}
	return e.Before
}

// sortedKeys returns the keys of a map in order, for loops whose order matters.
func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// plural returns a count with its noun: "1 pod", "2 pods".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
