package query

import (
	"github.com/berthdev/berth/cluster/object"
)

// Live reports whether a pod has a node and is not stopping.
func Live(p *object.Pod) bool { return p.Spec.Node != "" && !p.Spec.Stop && !p.Terminal() }

// Rollout returns the object as a workload with its rollout; false if it has no rollouts.
func Rollout(o object.Object) (object.Workload, object.Rollout, bool) {
	if w, ok := o.(object.Workload); ok {
		r, ok := w.Rollout()
		return w, r, ok
	}
	return nil, object.Rollout{}, false
}

// DesiredPods returns how many pods a workload should have; 0 for other objects.
func DesiredPods(o object.Object) int {
	if w, ok := o.(object.Workload); ok {
		want, _ := w.Pods()
		return want
	}
	return 0
}
