package autoscale

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// searchTime is how long the nodes need after a restore to connect again, and to report data that the state lacks.
const searchTime = 15 * time.Second

// dataSearch is the time in which nodes may still report volumes that are newer than a restored or recovered state. A
// member that was created meanwhile would start with an empty volume instead of adopting its data.
type dataSearch struct {
	history object.History
	until   time.Time
}

// follow begins the search again with each new history, and while nodes have yet to report after a recovery.
func (d *dataSearch) follow(v *state.Snapshot, now time.Time) {
	if h := v.History(); h != d.history || v.HasUndecidedNodes() {
		d.history, d.until = h, now.Add(searchTime)
	}
}

// delays reports whether a workload must not grow yet.
func (d *dataSearch) delays(w object.Workload, now time.Time) bool {
	return now.Before(d.until) && hasOwnVolumes(w)
}

// hasOwnVolumes reports whether each pod of a workload gets persistent volumes of its own.
func hasOwnVolumes(w object.Workload) bool {
	return slices.ContainsFunc(w.Template().Volumes, func(x object.Volume) bool { return x.Size > 0 })
}
