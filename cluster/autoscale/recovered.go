package autoscale

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// searchTime is how long the nodes need after a recovery to report data that the state lacks.
const searchTime = 15 * time.Second

// dataSearch is the time in which nodes may still report volumes that are newer than a recovered state. A member that was
// created meanwhile would start with an empty volume instead of adopting its data.
type dataSearch struct {
	recovery uint64 // its index
	until    time.Time
}

// follow begins the search with the first snapshot of a recovery, and again while nodes have yet to report their pods.
func (d *dataSearch) follow(v *state.Snapshot, now time.Time) {
	if r := v.Recovery(); r != nil && (r.Index != d.recovery || v.HasUndecidedNodes()) {
		d.recovery, d.until = r.Index, now.Add(searchTime)
	}
}

// delays reports whether a workload must not grow yet.
func (d *dataSearch) delays(w object.Workload, now time.Time) bool {
	return now.Before(d.until) && hasOwnVolumes(w)
}
