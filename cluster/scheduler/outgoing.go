package scheduler

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A rollout borrows room for a while: a rolling update starts new pods before it stops old ones, and
// the jobs of a revision run to their end. A pod that lacks only that room waits for it. Whether the pod
// fails must not depend on how fast the others are.

// WaitsForRollouts is the message of such a pod. It goes to whichever node has room first.
const WaitsForRollouts = "waits until rollouts in progress have made room"

// unfit are waiting pods of one class that fit on no node in this round.
type unfit struct {
	class  *class
	pods   []*object.Pod
	reason string
}

// markUnfit writes into the status of pods that fit nowhere whether they wait for rollouts or are
// unplaceable. Pods that were unplaceable before stay so, and cost no search in later rounds.
func (k *kernel) markUnfit(w *writer, list []unfit, running *runningRevisions) {
	var restore func()
	for _, x := range list {
		waits := false
		if x.pods[0].Status.Reason != object.ReasonUnplaceable {
			if restore == nil {
				restore, _ = k.takeOff(w.v, append(outgoingPods(w.v, w.Placed), runningJobs(w.v, w.Placed, running.in(w.v))...))
				defer restore()
			}
			n, _ := k.best(x.class)
			waits = n >= 0
		}
		for _, p := range x.pods {
			if waits {
				w.markWaiting(p, WaitsForRollouts)
			} else {
				w.markUnplaceable(p, x.reason)
			}
		}
	}
}

// outgoingPods returns the old pods of the rolling updates that have more pods on nodes than replicas.
// Those updates need no further room for their next step. placed are the bindings of this round.
func outgoingPods(v *state.Snapshot, placed []object.Placement) []boundPod {
	added := map[object.Ref]int{} // by replica set
	for _, x := range placed {
		added[x.Workload]++
	}
	var out []boundPod
	for d := range state.All[*object.Deployment](v, object.KindDeployment) {
		if d.Status.Phase != object.RolloutProgressing || d.Spec.Update.Strategy != "rolling" {
			continue
		}
		mark, bound := len(out), 0
		for set := range v.Owned(d.Ref()) {
			bound += added[set.Ref()]
			for p := range v.PodsOf(set.Ref()) {
				if p.Spec.Node == "" || p.Terminal() {
					continue
				}
				if bound++; set.Head().Name != d.Status.Set {
					out = append(out, boundPod{p, p.Spec.Node})
				}
			}
		}
		if bound <= d.Spec.Replicas {
			out = out[:mark]
		}
	}
	return out
}

// runningJobs returns the pods of the jobs that revisions run.
func runningJobs(v *state.Snapshot, placed []object.Placement, revisions []*object.Revision) []boundPod {
	nodes := make(map[object.Ref]string, len(placed))
	for _, x := range placed {
		nodes[x.Pod] = x.Node
	}
	var out []boundPod
	for _, rev := range revisions {
		for _, r := range rev.Status.Opened {
			if r.Kind != object.KindJob {
				continue
			}
			if job, ok := state.Find[*object.Job](v, r); !ok || !job.Spec.ByApply() {
				continue
			}
			for p := range v.PodsOf(r) {
				if node := cmp.Or(p.Spec.Node, nodes[p.Ref()]); node != "" && !p.Terminal() {
					out = append(out, boundPod{p, node})
				}
			}
		}
	}
	return out
}
