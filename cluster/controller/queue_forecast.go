package controller

import (
	"container/heap"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/network"
	"github.com/berthdev/berth/cluster/object"
)

// ForNodesOnly reports whether a controller writes only objects that nodes turn into network rules. No
// controller, scheduler or plan reads those.
func ForNodesOnly(c Controller) bool {
	switch c.(type) {
	case network.Endpoints, network.Policies:
		return true
	}
	return false
}

// Omit drops the keys and alarms of some controllers, and keeps events from waking them.
func (q *Queue) Omit(omitted func(Controller) bool) {
	inputs := make(map[object.Kind][]inputOf, len(q.inputs)) // clones share the map
	for kind, list := range q.inputs {
		inputs[kind] = slices.DeleteFunc(slices.Clone(list), func(in inputOf) bool { return omitted(q.controllers[in.controller]) })
	}
	drop := func(s *slot) bool { return omitted(q.controllers[s.controller]) }
	q.inputs, q.line, q.tail = inputs, slices.DeleteFunc(q.line, drop), slices.DeleteFunc(q.tail, drop)
	for _, s := range slices.Clone(q.alarms) {
		if drop(s) {
			q.dropAlarm(s)
		}
	}
}

// Add makes a key wait, as an event would.
func (q *Queue) Add(c Controller, key object.Ref) {
	if i := q.controllerIndex(c); i >= 0 {
		q.push(q.slot(task{i, key}))
	}
}

// AddDue makes the keys wait whose alarms are due at a time.
func (q *Queue) AddDue(now time.Time) {
	for len(q.alarms) > 0 && !q.alarms[0].at.After(now) {
		q.push(heap.Pop(&q.alarms).(*slot))
	}
}
