package state

import (
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Refusal is a write that fails for more than a passing reason.
type Refusal struct {
	About    object.Ref // the key of the controller, or the pod
	Author   string     // of the write
	Err      error
	Since    time.Time // the first failure in a row
	At       time.Time
	Repeated bool // it has been reported before
	Defect   bool // the controller returned an error instead of changes
}

// Message describes the refusal for people.
func (r *Refusal) Message() string {
	name, isController := strings.CutPrefix(r.Author, "controller/")
	switch {
	case r.Defect:
		return fmt.Sprintf("the %s controller fails on it and retries: %v. The last change may be wrong; the log of the leading master has details", name, r.Err)
	case isController:
		return fmt.Sprintf("the changes of the %s controller are refused (%s): %v", name, object.CodeOf(r.Err), r.Err)
	}
	return fmt.Sprintf("its assignment to a node is refused (%s): %v", object.CodeOf(r.Err), r.Err)
}

// Record returns the changeset that creates or renews the event of the refusal. Controllers read
// that event to enforce deadlines. The changeset is empty if r is nil, or if the key is not one
// object.
func (r *Refusal) Record(v *Snapshot) object.Changeset {
	if r == nil || r.About.Kind == "" || r.About.Name == "" {
		return object.Changeset{}
	}
	ref := object.RefusalRef(r.About)
	e := &object.Event{
		Meta: object.Meta{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name},
		Spec: object.EventSpec{About: r.About, Level: "warning", Reason: object.ReasonRefused, Message: r.Message(), Source: r.Author, Count: 1, First: r.Since, Last: r.At},
	}
	if r.Defect {
		e.Spec.Reason = object.ReasonControllerFailed
	}
	c := object.Changeset{Author: "master", Reason: "a write has failed", Time: r.At}
	old, exists := Find[*object.Event](v, ref)
	if !exists {
		c.Create(e)
		return c
	}
	if old.StillRefused(r.Since) { // also after a change of leader
		e.Spec.Count, e.Spec.First = old.Spec.Count+1, old.Spec.First
	}
	c.Update(old, e)
	return c
}

// Refusals yields the events of all refusals, including those that are over.
func (v *Snapshot) Refusals() iter.Seq[*object.Event] {
	return func(yield func(*object.Event) bool) {
		for r := range v.links(v.idx.byMark, refusalsMark) {
			if e, ok := Find[*object.Event](v, r); ok && !yield(e) {
				return
			}
		}
	}
}

// RefusalOf returns the event of the last refusal for an object, or nil. It is cheap while the cluster
// has no refusals.
func (v *Snapshot) RefusalOf(about object.Ref) *object.Event {
	for range v.Refusals() {
		e, _ := Find[*object.Event](v, object.RefusalRef(about))
		return e
	}
	return nil
}

// refusalsMark is the mark under which the events of refusals are indexed.
var refusalsMark = object.Ref{Kind: object.KindEvent, Name: object.ReasonRefused}

// refusalMarkOf returns refusalsMark for the event of a refusal, and the zero value otherwise.
func refusalMarkOf(o object.Object) object.Ref {
	if e, ok := o.(*object.Event); ok && e.IsRefusal() {
		return refusalsMark
	}
	return object.Ref{}
}
