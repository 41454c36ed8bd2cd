package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfUnplacedPods names the pods that had no node before a plan.
func (rv *reviewer) warnOfUnplacedPods(v *state.Snapshot, p *object.Plan) {
	for pod := range query.UnplacedBefore(v, p) {
		rv.warn(pod.Ref(), "", "Existing pod is unschedulable", "%s. It was already waiting before this plan.", pod.Status.Message)
	}
}
