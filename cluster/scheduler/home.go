package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
)

// homeIfFits returns the only node that a pod may run on. It returns -1 if the pod does not fit
// there, and writes the reason into its status.
func (k *kernel) homeIfFits(w *writer, c *class, p *object.Pod, home string) int32 {
	n := k.nodeIndex(home)
	switch {
	case n >= 0 && k.total(c, n) != none:
		return n
	case n >= 0 && k.fitsAfterEnding(w.v, c, n):
		w.markWaiting(p, object.WaitEnding, "waits until pods on "+home+" have ended")
	default:
		w.markUnplaceable(p, k.unfitReasonAtHome(c, home)+w.obstacleOf(c))
	}
	return -1
}

// unfitReasonAtHome returns why a class does not fit on the only node that is possible. The text
// does not name the node, so that equal reasons of many pods make one event.
func (k *kernel) unfitReasonAtHome(c *class, home string) string {
	return "not on the node that it belongs to: " + k.rejectionOf(c, k.nodeIndex(home)).String()
}
