package agent

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// inventory returns all pods of this node, for masters that were recovered from an older state.
func (a *Agent) inventory() *object.Inventory {
	workers := a.currentWorkers()
	slices.SortFunc(workers, func(x, y *worker) int { return x.pod.Ref().Compare(y.pod.Ref()) })
	var all object.Inventory
	for _, w := range workers {
		p := *w.pod
		p.Spec.Stop = p.Spec.Stop || w.isStopping() || w.isGivenUp()
		all.Add(&p, w.current())
	}
	return &all
}
