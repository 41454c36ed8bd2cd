package planner

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// SimulationResult is how the simulation of a plan ended.
type SimulationResult struct {
	Outcome string    // one of the outcomes of a forecast
	Reason  string    // if it is not healthy
	At      time.Time // when nothing more happened
}

// Simulate applies a plan in virtual time, as Forecast does, and leaves the store in the state that
// the masters would have when nothing more happens: old pods are gone, and a failed revision is
// reverted. The plan must have its forecast, since the scheduler follows it.
func Simulate(store *state.Store, p *object.Plan, from time.Time, m NodeModel, each object.Each) SimulationResult {
	r := newSimulation(nil, store, p, from, m, each)
	r.keepsState = true
	if p.Operation != nil {
		r.simulateOperation(p.Operation)
	} else {
		r.run(p)
	}
	return SimulationResult{Outcome: r.outcome, Reason: r.reason, At: r.now}
}
