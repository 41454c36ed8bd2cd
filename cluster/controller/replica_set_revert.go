package controller

import (
	"cmp"
	"math"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// If a failed release has lowered the requests of a deployment, the order in which its pods stop decides whether the
// restored ones fit. For example, a pod of 1,000 millicores has yet to return, and two pods of 500 remain. One is on a
// full node, and the other on a node with 750 free. Only the stop of the second one makes room.

// revertCandidates is how many further pods a set considers for that, so that the cost of a large revert stays linear.
const revertCandidates = 64

// largerReturningPod returns the requests of the pods to which a revert returns, if they exceed those of a set's pods.
func largerReturningPod(v *state.Snapshot, rs *object.ReplicaSet) (size object.Resource, ok bool) {
	d, ok := state.Find[*object.Deployment](v, rs.Owner)
	if !ok || d.Status.Baseline == nil || !d.Status.Baseline.Revert || d.Status.Set == rs.Name {
		return size, false
	}
	size.CPU, size.Memory = d.Spec.Pod.Asks()
	cpu, memory := rs.Spec.Pod.Asks()
	return size, size.CPU > cpu || size.Memory > memory
}

// preferPodsThatMakeRoom moves the pods whose stop makes room for a pod of a size before the others that serve. Pods that
// do not serve still stop first.
func preferPodsThatMakeRoom(w *reconcile.Work, pods []*object.Pod, size object.Resource, minReady object.Duration) {
	const servesNothing, makesRoom, other = 0, 1, 2
	rank := make(map[*object.Pod]int, len(pods))
	for _, p := range pods {
		node, found := state.Find[*object.Node](w.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
		answers := found && node.Status.Condition == object.NodeReady && node.Status.SilentSince.IsZero()
		available, _ := health.Available(w, p, minReady)
		switch {
		case !answers || !available:
			rank[p] = servesNothing
		case stopMakesRoom(w.State, node, p, size):
			rank[p] = makesRoom
		default:
			rank[p] = other
		}
	}
	slices.SortStableFunc(pods, func(a, b *object.Pod) int { return cmp.Compare(rank[a], rank[b]) })
}

// stopMakesRoom reports whether a node can take a further pod of a size without p. Pods that are stopping count as gone.
func stopMakesRoom(v *state.Snapshot, node *object.Node, p *object.Pod, size object.Resource) bool {
	free := object.Resource{CPU: node.Status.CPU, Memory: node.Status.Memory}
	for x := range v.PodsOn(node.Name) {
		if health.Live(x) {
			free.CPU -= x.Spec.CPU
			free.Memory -= x.Spec.Memory
		}
	}
	freed := object.Resource{CPU: p.Spec.CPU, Memory: p.Spec.Memory}
	return countSlots(free.Add(freed), size) > countSlots(free, size)
}

// countSlots returns how many pods of a size fit into some room.
func countSlots(room, size object.Resource) int {
	slots := math.MaxInt
	if size.CPU > 0 {
		slots = min(slots, int(room.CPU/size.CPU))
	}
	if size.Memory > 0 {
		slots = min(slots, int(room.Memory/size.Memory))
	}
	return max(0, slots)
}
