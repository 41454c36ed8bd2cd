package revision

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// repairTime is how long a change gets to unblock a restore, as new keys for its bucket do.
	repairTime = 2 * time.Minute
	// restoreTime is how long a revision waits for a restore that is not blocked.
	restoreTime = time.Hour
)

// unlessDataIsLost excuses the failure of a workload whose pods wait for the restore of a volume that is older than the
// revision. After a recovery, a revert would otherwise take back the very keys that the restore needs.
func (a *reconciler) unlessDataIsLost(workload object.Ref, g gate) gate {
	if g.kind != gateFailed || g.Reason == object.ReasonConfig { // no restore would repair the configuration
		return g
	}
	x := a.awaitedVolume(workload)
	if x == nil {
		return g
	}
	patience := restoreTime
	if isBlocked := x.Status.Data.Trouble != "" || x.AwaitsSource() && x.Spec.Restoration.Waits != ""; isBlocked {
		patience = repairTime
	}
	end := a.waveStart().Add(patience)
	if !a.Now.Before(end) {
		return gate{}
	}
	a.waits.note = "waits for the restore of " + x.Ref().Address()
	a.WakeIn(recheckInterval)
	return a.waitForTime(end)
}

// awaitedVolume returns such a volume, or nil. A pod learns of the end of a restore a moment after the masters.
func (a *reconciler) awaitedVolume(workload object.Ref) *object.PersistentVolume {
	for p := range a.State.PodsFor(workload) {
		if p.Spec.Stop || p.Over() { // it waits for nothing, like the pod of a job's earlier run
			continue
		}
		for _, m := range p.Spec.Volumes {
			x, exists := state.Find[*object.PersistentVolume](a.State, m.Ref(p.Namespace))
			if !exists || x.Created > a.rev.Created || x.Spec.Found {
				continue
			}
			// A restore begins when a pod gives its volume a node, so a pod that fits nowhere would wait in vain.
			if p.Status.Reason == object.ReasonUnplaceable && x.Spec.Node == "" && !x.AwaitsSource() {
				continue
			}
			if x.Refilling() || m.Refill && p.Status.Reason == object.ReasonVolume && x.Status.Data.Trouble == "" {
				return x
			}
		}
	}
	return nil
}
