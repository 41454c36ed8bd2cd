package stack

import (
	"context"
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
)

// awaitScale is awaitOperation for a scale. It waits for the added pods, but not for the end of a rollout that is
// paused or goes by steps, which may need a person.
func (t tracker) awaitScale(ctx context.Context, o *object.Operation, i int) (failed *object.RolloutStatus, err error) {
	w, err := t.rolloutUntil(o.On[i], func(w object.Workload) bool {
		r, _ := w.Rollout()
		return r.Status.Observed == w.Head().Version && r.Status.Canary != nil && r.Status.Set != r.Status.Proven
	})
	if err != nil {
		return nil, err
	}
	r, _ := w.Rollout()
	if failed = scaleShortfall(o, i, w); failed != nil || r.Status.Phase == object.RolloutStable {
		return failed, nil
	}
	watch := client.WatchOptions{Namespace: w.Head().Namespace, Rows: true}
	for kind := w.Ref().Kind; kind != ""; kind = kind.Owns() {
		watch.Kinds = append(watch.Kinds, kind)
	}
	var m client.Mirror
	err = t.client.WatchUntil(ctx, watch, &m, func([]object.WatchEvent) (done bool, _ error) {
		current, ok := m.Objects[w.Ref()].(object.Workload)
		if !ok {
			return false, object.Errorf(object.CodeNotFound, w.Ref(), "does not exist")
		}
		if failed = scaleShortfall(o, i, current); failed != nil {
			return true, nil
		}
		done, failed = addedPodsResult(current, m.Objects, w.Head().Version)
		return done, nil
	})
	if err != nil && ctx.Err() != nil {
		err = &object.Error{Code: object.CodeTimeout, Ref: w.Ref(), Message: "is scaled, but its new pods are not ready yet", Hint: "See: berth why " + w.Ref().String()}
	}
	return failed, err
}

// scaleShortfall is operationShortfall for a scale. The failure of a new version does not count against it, because the
// proven version still grows.
func scaleShortfall(o *object.Operation, i int, w object.Workload) *object.RolloutStatus {
	if want, _ := w.Pods(); !o.Release && want != o.Replicas[i] {
		return &object.RolloutStatus{Reason: outcome.Replaced, Message: fmt.Sprintf("A later change by %s set the replicas to %d instead of %d.", w.Head().ChangedBy, want, o.Replicas[i])}
	}
	if r, _ := w.Rollout(); w.Owns() == object.KindReplicaSet && r.Status.Proven != "" && r.Status.Set != r.Status.Proven {
		return nil
	}
	return operationShortfall(o, w)
}

// addedPodsResult reports whether a workload has enough ready pods, or else whether all that it has got since an index
// are ready or have failed. Pods that were not ready before do not count against it.
func addedPodsResult(w object.Workload, objects map[object.Ref]object.Object, since uint64) (done bool, failed *object.RolloutStatus) {
	live, ready, starting := 0, 0, 0
	for _, o := range objects {
		p, ok := o.(*object.Pod)
		if !ok || p.Spec.Stop || p.ForCheck() || p.Terminal() && !p.Holds() {
			continue
		}
		if set := objects[p.Owner]; set == nil || p.Owner != w.Ref() && set.Head().Owner != w.Ref() {
			continue
		}
		live++
		switch reason, failing := p.Failing(); {
		case p.Status.Ready:
			ready++
		case p.Created < since:
		case failing:
			failed = &object.RolloutStatus{Reason: reason, Message: fmt.Sprintf("pod %s: %s", p.Name, p.Status.Message)}
		default:
			starting++
		}
	}
	want, _ := w.Pods()
	if ready >= want {
		return true, nil
	}
	return starting == 0 && (live >= want || failed != nil), failed
}
