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

// collectEvents deletes events that have expired, and the oldest beyond the limit.
func collectEvents(w *reconcile.Work, namespace string) {
	count, events := w.State.EventsByAge(namespace)
	hasExpired := func(e *object.Event) bool { return !w.Now.Before(expiryOf(e)) }
	var expired []*object.Event
	for e := range events {
		if hasExpired(e) {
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
	if count-len(expired) > eventLimit+eventSlack {
		deleteSurplusEvents(w, slices.DeleteFunc(slices.Collect(events), hasExpired))
	}
}

func deleteSurplusEvents(w *reconcile.Work, oldestFirst []*object.Event) {
	var unreserved []*object.Event // the newest first
	reserved := 0
	for _, e := range slices.Backward(oldestFirst) {
		if isWarning(e) && reserved < warningReserve {
			reserved++
		} else {
			unreserved = append(unreserved, e)
		}
	}
	for _, e := range slices.Backward(unreserved[eventLimit-reserved:]) {
		w.SetReason("more than %d events", eventLimit)
		w.Changes.Delete(e)
	}
}
