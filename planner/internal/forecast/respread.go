package forecast

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

const (
	// respreadWindow is how long after the return of a node pods may move. Rollouts have that long to finish.
	respreadWindow = 10 * time.Minute
	// respreadBatch limits the pods that begin to move at once.
	respreadBatch = 50
)

// PodsToRespread returns the pods whose moves restore the spread that their templates ask for, after a node has
// returned. Pods that were created after the return stay, so each moves at most once.
func PodsToRespread(v *state.Snapshot, now time.Time) []object.Ref {
	returned := lastReturn(v)
	if age := now.Sub(returned); age < timing.HoldDown || age > respreadWindow {
		return nil
	}
	sets := map[object.Ref]bool{}
	for rs := range state.All[*object.ReplicaSet](v, object.KindReplicaSet) {
		if len(rs.Spec.Pod.Spread) == 0 || rs.Spec.Replicas < 2 {
			continue
		}
		moving := v.PodSet(rs.Ref()).Count(state.PodLeaving|state.PodStopping) > 0 // the scheduler still counts these pods
		if !moving && !isApplying(v, rs.Stack) {
			sets[rs.Ref()] = true
		}
	}
	if len(sets) == 0 {
		return nil
	}
	isMovable := movablePods(v)
	may := func(p *object.Pod) bool {
		return sets[p.Owner] && !p.CreatedAt.After(returned) && isMovable(p)
	}
	var pods []object.Ref
	for _, x := range scheduler.New().Spread(v, respreadBatch, may) {
		pods = append(pods, x.Pod)
	}
	return pods
}

// lastReturn returns when a node last became ready again. It returns the zero time while a ready node is silent,
// because pods could move there.
func lastReturn(v *state.Snapshot) (last time.Time) {
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition != object.NodeReady {
			continue
		}
		if !n.Status.SilentSince.IsZero() {
			return time.Time{}
		}
		justJoined := n.Status.Since.Sub(n.CreatedAt) < timing.BrokenNode
		if !justJoined && n.Status.Since.After(last) {
			last = n.Status.Since
		}
	}
	return last
}

// isApplying reports whether a stack has a revision that has not ended.
func isApplying(v *state.Snapshot, stack string) bool {
	rev, ok := v.NewestRevision(stack)
	return ok && !rev.Status.Phase.Final()
}
