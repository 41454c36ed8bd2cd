package controller

import (
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
)

const (
	eventAge   = time.Hour
	warningAge = 7 * 24 * time.Hour

	eventLimit = 1000 // in a namespace
	// warningReserve is how many warnings stay however many other events follow.
	warningReserve = eventLimit / 2
	// eventSlack is how far a namespace may exceed its limit before events are deleted, so that not
	// every new event causes a deletion.
	eventSlack = 100
)

func isWarning(e *object.Event) bool { return e.Spec.Level == reconcile.LevelWarning }

func expiryOf(e *object.Event) time.Time {
	if isWarning(e) {
		return e.Spec.Last.Add(warningAge)
	}
	return e.Spec.Last.Add(eventAge)
}

func hasExpired(e *object.Event, now time.Time) bool { return !now.Before(expiryOf(e)) }

// collectEvents deletes events that have expired, and the oldest beyond the limit.
func collectEvents(w *reconcile.Work, namespace string) {
	count, events := w.State.EventsByAge(namespace)
	if count > eventLimit+eventSlack {
		events = slices.Values(limitEvents(w, slices.Collect(events)))
	}
	var expired []*object.Event
	for e := range events {
		if hasExpired(e, w.Now) {
			expired = append(expired, e)
			continue
		}
		w.WakeAt(expiryOf(e).Add(time.Minute)) // the events of a minute are deleted together
		if !isWarning(e) {
			break // no newer event expires before it
		}
	}
	slices.SortFunc(expired, func(a, b *object.Event) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range expired {
		w.SetReason("events have expired")
		w.Changes.Delete(e)
	}
}

// limitEvents deletes the oldest events if too many have not expired, and returns the others.
func limitEvents(w *reconcile.Work, oldestFirst []*object.Event) []*object.Event {
	var unreserved []*object.Event // the newest first
	reserved := 0
	for _, e := range slices.Backward(oldestFirst) {
		switch {
		case hasExpired(e, w.Now):
		case isWarning(e) && reserved < warningReserve:
			reserved++
		default:
			unreserved = append(unreserved, e)
		}
	}
	if reserved+len(unreserved) <= eventLimit+eventSlack {
		return oldestFirst
	}
	deleted := map[*object.Event]bool{}
	for _, e := range slices.Backward(unreserved[eventLimit-reserved:]) {
		deleted[e] = true
		w.SetReason("more than %d events", eventLimit)
		w.Changes.Delete(e)
	}
	return slices.DeleteFunc(oldestFirst, func(e *object.Event) bool { return deleted[e] })
}
