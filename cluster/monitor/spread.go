package monitor

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

var singleNode = metric("berth_workload_on_single_node", "1 if all pods of a deployment share one node, although the scheduler would now spread them.", workloadLabels...)

// SingleNode returns the node that all replicas of a workload share, if a rebalance could move them and the scheduler
// now prefers another node for one of them. Otherwise it returns "". explain asks the scheduler about a pod.
func SingleNode(w object.Workload, pods iter.Seq[*object.Pod], explain func(pod object.Ref) (object.Explanation, error)) string {
	d, ok := w.(*object.Deployment)
	if !ok || d.Status.Phase != object.RolloutStable || d.Replicas() < 2 || d.Status.Ready < d.Replicas() ||
		d.Spec.Pod.Scheduler != "" || len(d.Spec.Pod.WritesDirectories()) > 0 {
		return ""
	}
	var last *object.Pod
	for p := range pods {
		if p.Spec.Stop || p.Terminal() || p.Owner.Name != d.Status.Set {
			continue
		}
		if p.Tied() || last != nil && p.Spec.Node != last.Spec.Node {
			return ""
		}
		last = p
	}
	if last == nil {
		return ""
	}
	if e, err := explain(last.Ref()); err != nil || e.Best == "" || e.Best == last.Spec.Node {
		return ""
	}
	return last.Spec.Node
}
