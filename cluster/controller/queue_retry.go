package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Refused schedules the next try of a key whose changes were refused, as state.Backoff says. It
// replaces the key's alarm, so call it after WakeAt. Until then only a change of the spec of the
// key's own object makes Next return the key. If the result is not nil, the caller has to commit its
// Record: deadlines depend on that.
func (q *Queue) Refused(c Controller, key object.Ref, err error, now time.Time) *state.Refusal {
	t := task{q.controllerIndex(c), key}
	b := q.backoffs[t]
	r := b.Fail(key, "controller/"+c.Name(), err, now)
	q.backoffs[t] = b
	q.WakeAt(c, key, b.Until)
	return r
}

// Failed is Refused for a key whose Reconcile returned an error.
func (q *Queue) Failed(c Controller, key object.Ref, err error, now time.Time) *state.Refusal {
	r := q.Refused(c, key, object.Errorf(object.CodeInternal, object.Ref{}, "%w", err), now)
	if r != nil {
		r.Defect = true
	}
	return r
}

// Succeeded ends the backoff of a key whose changes were committed, or that needed none.
func (q *Queue) Succeeded(c Controller, key object.Ref) {
	if len(q.backoffs) > 0 {
		delete(q.backoffs, task{q.controllerIndex(c), key})
	}
}

// RefusedKeys returns the number of keys with a reported refusal, by the name of the controller.
func (q *Queue) RefusedKeys() map[string]int {
	counts := map[string]int{}
	for t, b := range q.backoffs {
		if b.Reported() {
			counts[q.controllers[t.controller].Name()]++
		}
	}
	return counts
}

// retryEarly lets a key that is backing off run at once, without resetting its delay.
func (q *Queue) retryEarly(t task) {
	if b, ok := q.backoffs[t]; ok {
		b.Skip()
		q.backoffs[t] = b
	}
}
