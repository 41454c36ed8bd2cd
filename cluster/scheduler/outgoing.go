package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A rolling update starts new pods before it stops old ones, so it borrows room for a while. A pod
// that lacks only that room waits for it. Whether the pod fails must not depend on how fast the other
// pods become ready.

const waitsForRollouts = "waits until rolling updates have stopped their old pods"

// unfit are waiting pods of one class that fit on no node in this round.
type unfit struct {
	class  *class
	pods   []*object.Pod
	reason string
}

// markUnfit writes into the status of pods that fit nowhere whether they wait for rolling updates or are
// unplaceable. Pods that were unplaceable before stay so, and cost no search in later rounds.
func (k *kernel) markUnfit(w *writer, list []unfit) {
	var restore func()
	for _, x := range list {
		waits := false
		if x.pods[0].Status.Reason != object.ReasonUnplaceable {
			if restore == nil {
				restore = k.without(w.v, outgoingPods(w.v, w.Placed))
				defer restore()
			}
			n, _ := k.best(x.class)
			waits = n >= 0
		}
		for _, p := range x.pods {
			if waits {
				w.markWaiting(p, waitsForRollouts)
			} else {
				w.markUnplaceable(p, x.reason)
			}
		}
	}
}

// without takes pods off their nodes, and returns a function that puts them back.
func (k *kernel) without(v *state.Snapshot, pods []*object.Pod) (restore func()) {
	type binding struct {
		class *class
		node  int32
	}
	var removed []binding
	for _, p := range pods {
		if n, t := k.nodeIndex(p.Spec.Node), v.Template(p); n >= 0 && t != nil {
			if c := k.class(p, t); k.unbind(c, n) {
				removed = append(removed, binding{c, n})
			}
		}
	}
	return func() {
		for _, b := range removed {
			k.bind(b.class, b.node)
		}
	}
}

// outgoingPods returns the old pods of the rolling updates that have more pods on nodes than replicas.
// Those updates need no further room for their next step. placed are the bindings of this round.
func outgoingPods(v *state.Snapshot, placed []object.Placement) []*object.Pod {
	added := map[object.Ref]int{} // by replica set
	for _, x := range placed {
		added[x.Workload]++
	}
	var out []*object.Pod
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
					out = append(out, p)
				}
			}
		}
		if bound <= d.Spec.Replicas {
			out = out[:mark]
		}
	}
	return out
}
