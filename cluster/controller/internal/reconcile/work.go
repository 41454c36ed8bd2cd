package reconcile

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Work collects the changes and the next wake-up time of one Reconcile call. State and Now are the
// arguments of that call.
type Work struct {
	State    *state.Snapshot
	Now      time.Time
	admitted map[string]usage    // by namespace: pods that this changeset admits under a quota
	stopped  map[object.Ref]bool // pods that this changeset stops: a second write of one would conflict
	down     []*object.Pod       // those pods, and the others that this changeset does not count on
	// YieldsQuota makes the pods of this call leave the quota that rollouts have freed for their replacements.
	YieldsQuota bool
	Result
}

// NewWork returns an empty changeset by the named controller.
func NewWork(name string, v *state.Snapshot, now time.Time) *Work {
	w := &Work{State: v, Now: now}
	w.Changes.Author, w.Changes.Time = "controller/"+name, now
	return w
}

// SetReason sets the reason of the changeset, unless it has one.
func (w *Work) SetReason(format string, args ...any) {
	if w.Changes.Reason == "" {
		w.Changes.Reason = fmt.Sprintf(format, args...)
	}
}

// WakeAt requests a reconciliation at t, or earlier if that was requested before. A zero t is
// ignored.
func (w *Work) WakeAt(t time.Time) {
	if !t.IsZero() && (w.Wake.IsZero() || t.Before(w.Wake)) {
		w.Wake = t
	}
}

// WaitsUntil reports whether a time is still to come, and requests a reconciliation at that time.
func (w *Work) WaitsUntil(t time.Time) bool {
	if w.Now.Before(t) {
		w.WakeAt(t)
	}
	return w.Now.Before(t)
}

// RetryDelay is when to try again if no event announces the change.
const RetryDelay = 5 * time.Second

// WakeIn requests a reconciliation after d.
func (w *Work) WakeIn(d time.Duration) { w.WakeAt(w.Now.Add(d)) }

// Expect makes the changeset fail if the object has changed since the snapshot.
func (w *Work) Expect(o object.Object) {
	w.Changes.Expect = append(w.Changes.Expect, object.Expectation{Ref: o.Ref(), Version: o.Head().Version})
}

// Checkpoint returns a function that drops the changes that are added from now on, and their use of quotas.
func (w *Work) Checkpoint() (undo func()) {
	n, admitted := len(w.Changes.Changes), maps.Clone(w.admitted)
	return func() { w.Changes.Changes, w.admitted = w.Changes.Changes[:n], admitted }
}

// HasChange reports whether the changeset changes an object.
func (w *Work) HasChange(r object.Ref) bool {
	return slices.ContainsFunc(w.Changes.Changes, func(x object.Change) bool { return x.Ref == r })
}

// Finish returns the collected changes. Expectations without changes are dropped.
func (w *Work) Finish() (Result, error) {
	if w.Changes.Empty() {
		w.Changes = object.Changeset{}
	}
	return w.Result, nil
}

// SetStatus writes the status of o, of type T, if it has changed.
func SetStatus[T any](w *Work, o object.Object, was, is *T) {
	if reflect.DeepEqual(was, is) { // most reconciliations change nothing
		return
	}
	w.Changes.SetStatus(o, is)
}

// These are the levels of events.
const (
	LevelInfo    = "info"
	LevelWarning = "warning"
)

// HasRecentEvent reports whether an event has occurred within the last hour. A lasting condition is recorded no more
// often than that.
func (w *Work) HasRecentEvent(about object.Ref, reason, message string) bool {
	ref := object.Ref{Kind: object.KindEvent, Namespace: object.EventNamespace(about), Name: object.EventName(about, reason, message)}
	e, exists := state.Find[*object.Event](w.State, ref)
	return exists && w.Now.Sub(e.Spec.Last) < time.Hour
}

// RecordEvent records an event.
func (w *Work) RecordEvent(about object.Ref, level, reason, format string, args ...any) {
	state.Tell(w.State, &w.Changes, about, object.EventSpec{Level: level, Reason: reason, Message: fmt.Sprintf(format, args...), Source: w.Changes.Author, Last: w.Now})
}

// Plural returns a count with its noun: "1 pod", "2 pods".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Exists reports whether the snapshot has an object.
func (w *Work) Exists(r object.Ref) bool {
	_, ok := w.State.Get(r)
	return ok
}
