package planner

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/forecast"
)

// Timeline is a cluster in virtual time. Beyond what Simulate does, it lets time pass between plans, and runs the
// autoscaler on an assumed load. Its methods take a complete NodeModel, such as DefaultNodes.
type Timeline = forecast.Timeline

// LoadPoint is the load of a workload in a Timeline from some time on.
type LoadPoint = forecast.LoadPoint

// Activity is what has happened to a workload in a Timeline.
type Activity = forecast.Activity

// NewTimeline returns a timeline that begins at a time. From then on, only it may write to the store. It gives up
// when stopped returns an error, such as that of a context.
func NewTimeline(stopped func() error, store *state.Store, from time.Time, each object.Each) *Timeline {
	return forecast.NewTimeline(stopped, store, from, each)
}
