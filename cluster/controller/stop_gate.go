package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

const (
	// gatePoll is the time after which a write that was held back is computed again.
	gatePoll = 200 * time.Millisecond
	// questionLife is the time after which a stop that was not requested again counts as given up.
	questionLife = timing.Heartbeat
)

// StopGate holds back a write that stops ready pods until the nodes of enough remaining pods have reported again. The
// stored readiness of a pod outlives its node by several seconds, so only a report that is newer than the request shows
// that a budget or a majority is kept. The wait ends at the latest when the node is marked as silent or lost, because
// the author of the write then no longer counts on it.
//
// The gate is in the leader's memory, and a new leader asks again. It is not safe for concurrent use.
type StopGate struct {
	// LastReport returns when the last report of a node arrived, and the index from which on the state has its content.
	LastReport func(node string) (at time.Time, index uint64)

	questions map[stopID]question
	passed    map[object.Ref]bool // stateful sets with a stop that is being committed
}

// stopID identifies the request to stop a pod.
type stopID struct {
	pod     object.Ref
	created uint64
	cause   spare.Cause
}

// question is when a stop was first and last requested.
type question struct{ first, last time.Time }

// Admit decides whether the result of a controller may be proposed. If so, it returns a function that the caller has to
// call with the outcome of the commit. Otherwise it returns nil, and when to reconcile the key again.
func (g *StopGate) Admit(v *state.Snapshot, r Result, now time.Time) (done func(error), retry time.Time) {
	return g.admit(v, r.Stop, now)
}

// AdmitBatch is Admit for a write of the scheduler.
func (g *StopGate) AdmitBatch(v *state.Snapshot, c object.Changeset, now time.Time) (done func(error), retry time.Time) {
	stop := spare.Stop{Cause: spare.Preemption}
	for _, x := range c.Changes {
		if after, ok := x.Object.Object.(*object.Pod); ok && after.Spec.Preempted {
			if p, ok := state.Find[*object.Pod](v, x.Ref); ok {
				stop.Pods = append(stop.Pods, p)
			}
		}
	}
	return g.admit(v, stop, now)
}

func (g *StopGate) admit(v *state.Snapshot, stop spare.Stop, now time.Time) (done func(error), retry time.Time) {
	workloads := v.LimitedBy(stop)
	if len(workloads) == 0 {
		return func(error) {}, time.Time{}
	}
	asked := g.ask(stop, now)
	unconfirmed := func(node string) bool {
		if runsAll(node, stop.Pods) {
			return false // if it is down, the stop changes nothing
		}
		at, index := g.LastReport(node)
		return at.Before(asked) || index > v.Index()
	}
	for _, w := range workloads {
		if g.passed[w.Ref()] || v.Census(w, stop.Pods, unconfirmed).Shortage(stop.Cause) != nil {
			return nil, now.Add(gatePoll)
		}
	}
	for _, w := range workloads {
		// Two writers may count on each other's members. The state refuses that for budgets, but not for majorities.
		if w.Ref().Kind == object.KindStatefulSet {
			g.passed[w.Ref()] = true
		}
	}
	return func(err error) { g.finish(stop, workloads, err) }, time.Time{}
}

// ask records the request for a stop, and returns since when it has been made for all of its pods.
func (g *StopGate) ask(stop spare.Stop, now time.Time) (since time.Time) {
	if g.questions == nil {
		g.questions = map[stopID]question{}
		g.passed = map[object.Ref]bool{}
	}
	maps.DeleteFunc(g.questions, func(_ stopID, q question) bool { return now.Sub(q.last) > questionLife })
	for _, p := range stop.Pods {
		id := stopID{p.Ref(), p.Created, stop.Cause}
		q, known := g.questions[id]
		if !known {
			q.first = now
		}
		q.last = now
		g.questions[id] = q
		since = reconcile.Latest(since, q.first)
	}
	return since
}

// finish records the outcome of a commit. After a conflict, the reports remain valid for the next attempt.
func (g *StopGate) finish(stop spare.Stop, workloads []object.Workload, err error) {
	for _, w := range workloads {
		delete(g.passed, w.Ref())
	}
	if err != nil {
		return
	}
	for _, p := range stop.Pods {
		delete(g.questions, stopID{p.Ref(), p.Created, stop.Cause})
	}
}

func runsAll(node string, pods []*object.Pod) bool {
	return !slices.ContainsFunc(pods, func(p *object.Pod) bool { return p.Spec.Node != node })
}
