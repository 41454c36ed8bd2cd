package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Vacancy is a cluster without its pods, in which every node is ready and takes new pods. A pod that
// does not fit there cannot be placed by waiting. Only one goroutine at a time may use it.
type Vacancy struct {
	kernel *kernel
	disks  *volumeState
}

// NewVacancy returns the vacancy of a snapshot's nodes and volumes.
func NewVacancy(v *state.Snapshot) *Vacancy {
	var nodes []*object.Node
	for n := range state.All[*object.Node](v, object.KindNode) {
		open := *n
		open.Status.Condition, open.Spec.Unschedulable, open.Spec.Drain = object.NodeReady, false, false
		nodes = append(nodes, &open)
	}
	k := newKernel(readWeights(v), nodes)
	k.unoccupied = v
	return &Vacancy{kernel: k, disks: newVolumeState(v, &runningRevisions{})}
}

// Unfit returns why a pod with a template fits on no node; "" if it fits on one. The pod need not
// exist.
func (e *Vacancy) Unfit(p *object.Pod, t *object.PodTemplate) string {
	f := e.disks.fitByLocation(p, t)
	if f.why != "" {
		return f.why
	}
	c := e.kernel.classLimited(p, t, nil, f.limits)
	if n, _ := e.kernel.best(c); n >= 0 {
		return ""
	}
	return e.kernel.unfitReason(c)
}
