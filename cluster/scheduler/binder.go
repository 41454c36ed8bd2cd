package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Binder keeps a pod whose binding is refused from holding up others. It divides each round into
// batches, retries the pods of a refused batch one by one, and leaves a pod out of the rounds while
// it is backing off, so that the pod takes no room. The zero value is ready to use. It is not safe
// for concurrent use.
type Binder struct {
	// ControllersBusy is set by the caller while controllers have work. A forecast places pods only when
	// they have none, and a round waits for that where the order matters: the change that has made room
	// for a waiting pod may be about to remove it, the pods of a new wave compete for room, and a preemption
	// may be about to become unnecessary.
	ControllersBusy bool
	postponedUntil  time.Time // zero if no round is waiting
	due             time.Time // see Scheduler

	suspects map[object.Ref]*suspect
	// yield is whether the next round is only for pods that are not backing off. Otherwise many
	// refused pods could take turns at the last free room.
	yield    bool
	reported map[object.Ref]time.Time // by owner: when the refusal of one of its pods was last reported
}

// suspect is a pending pod that was in a refused batch.
type suspect struct {
	state.Backoff
	created uint64
	// tried is whether it has been in a round since its last refusal. It then waits for a change in
	// the cluster, as other pending pods do, and not for a time.
	tried bool
}

// Place runs a round of s without the pods that are held back, and returns its result and its changes
// in batches. The caller commits the batches and passes each outcome to Done before the next round.
func (b *Binder) Place(s *Scheduler, v *state.Snapshot, now time.Time) (Result, []Batch) {
	if b.ControllersBusy && now.Before(b.postponedUntil) {
		return Result{}, nil
	}
	mayWait := b.ControllersBusy && !b.Postponed()
	r := s.place(without(v, b.holdBack(v, now)), now, 0, mayWait)
	b.due, b.postponedUntil = s.due, time.Time{}
	if mayWait && dependsOnControllers(v, &r, now) {
		b.postponedUntil = now.Add(controllerPatience)
		return Result{}, nil
	}
	gated := limitedVictims(v, &r)
	return r, split(r.Changes, func(pod object.Ref) bool { return b.suspects[pod] != nil || gated[pod] })
}

// limitedVictims returns the preempted pods whose stops wait for new reports. Other bindings must not wait with them.
func limitedVictims(v *state.Snapshot, r *Result) map[object.Ref]bool {
	limited := map[object.Ref]bool{}
	for _, x := range r.Preempted {
		w, ok := state.Find[object.Workload](v, x.Workload)
		limited[x.Pod] = ok && spare.Preemption.Limits(w)
	}
	return limited
}

// controllerPatience is the longest time that a round waits for the controllers, which may never be idle
// in a large cluster.
const controllerPatience = 500 * time.Millisecond

// dependsOnControllers reports whether the work of busy controllers may change the result of a round.
func dependsOnControllers(v *state.Snapshot, r *Result, now time.Time) bool {
	mayChange := func(x object.Placement) bool {
		p, _ := state.Find[*object.Pod](v, x.Pod)
		rev := runningRevision(v, p.Stack)
		return p.Status.Wait != "" || p.Status.Reason != "" || rev != nil && now.Sub(rev.Status.Since) < controllerPatience
	}
	return len(r.Preempted) > 0 || r.nominates || slices.ContainsFunc(r.Placed, mayChange)
}

// holdBack returns the pods that have to stay out of this round, and forgets those that are no longer
// pending. Of the suspects that mount one volume only one takes part, so that each refusal has one
// cause.
func (b *Binder) holdBack(v *state.Snapshot, now time.Time) (held []*object.Pod) {
	mounted := map[object.Ref]bool{}
	for _, ref := range slices.SortedFunc(maps.Keys(b.suspects), object.Ref.Compare) {
		x := b.suspects[ref]
		p, ok := state.Find[*object.Pod](v, ref)
		switch {
		case !ok || p.Created != x.created || p.Spec.Node != "" || p.Spec.Stop || p.Terminal():
			delete(b.suspects, ref)
		case x.tried:
		case x.Waits(now) || b.yield && x.Delayed(),
			slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool { return mounted[m.Ref(p.Namespace)] }):
			held = append(held, p)
		default:
			x.tried = true
			for i := range p.Spec.Volumes {
				mounted[p.Spec.Volumes[i].Ref(p.Namespace)] = true
			}
		}
	}
	b.yield = false
	maps.DeleteFunc(b.reported, func(_ object.Ref, at time.Time) bool { return now.Sub(at) >= state.ReportInterval })
	return held
}

// without returns a snapshot in which the pods do not exist.
func without(v *state.Snapshot, pods []*object.Pod) *state.Snapshot {
	if len(pods) == 0 {
		return v
	}
	var c object.Changeset
	for _, p := range pods {
		c.Delete(p)
	}
	fork := v.Fork()
	_, _ = fork.Apply(v.Index(), c) // the pods were read from v
	return fork.Snapshot()
}

// Done records the outcome of a batch; err is nil if it was committed. After an error the caller has
// to run another round at once, for the pods that had to leave their room to the refused ones.
//
// If a pod is refused for more than a passing reason, Done returns the changesets that show this in
// the pod's status and in an event, which the caller commits separately. The event and the refusal
// are returned for only one pod of an owner at a time.
func (b *Binder) Done(v *state.Snapshot, batch Batch, err error, now time.Time) (*state.Refusal, []object.Changeset) {
	for _, ref := range batch.pods {
		if err == nil {
			delete(b.suspects, ref)
		} else if p, ok := state.Find[*object.Pod](v, ref); ok {
			x := b.suspect(p)
			if len(batch.pods) == 1 {
				r := x.Fail(ref, Author, err, now)
				b.yield = b.yield || x.Delayed()
				return b.report(v, p, r)
			}
		}
	}
	return nil, nil
}

// suspect notes that a pod was in a refused batch.
func (b *Binder) suspect(p *object.Pod) *suspect {
	if b.suspects == nil {
		b.suspects, b.reported = map[object.Ref]*suspect{}, map[object.Ref]time.Time{}
	}
	x := b.suspects[p.Ref()]
	if x == nil {
		x = &suspect{created: p.Created}
		b.suspects[p.Ref()] = x
	}
	x.tried = false
	return x
}

// report returns the results of Done for the refusal of a pod, which may be nil.
func (b *Binder) report(v *state.Snapshot, p *object.Pod, r *state.Refusal) (*state.Refusal, []object.Changeset) {
	if r == nil || p.Spec.Node != "" {
		return nil, nil
	}
	var records []object.Changeset
	w := writer{v: v, now: r.At, Result: Result{Changes: object.Changeset{Author: Author, Reason: "the binding was refused", Time: r.At}}}
	if w.markWaiting(p, object.WaitScheduler, r.Message()); !w.Changes.Empty() {
		records = append(records, w.Changes)
	}
	if !p.Owner.IsZero() {
		if _, recent := b.reported[p.Owner]; recent {
			return nil, records
		}
		b.reported[p.Owner] = r.At
	}
	return r, append(records, r.Record(v))
}

// NextWake returns when a round is due for a pod that is held back or postponed, which may be in the past;
// false if there is none. A caller that skips rounds while no pod is pending ignores it then.
func (b *Binder) NextWake() (at time.Time, ok bool) {
	if at, ok = b.postponedUntil, !b.postponedUntil.IsZero(); ok && !b.ControllersBusy {
		return at.Add(-controllerPatience), true
	}
	if !b.due.IsZero() && (!ok || b.due.Before(at)) {
		at, ok = b.due, true
	}
	for _, x := range b.suspects {
		if !x.tried && (!ok || x.Until.Before(at)) {
			at, ok = x.Until, true
		}
	}
	return at, ok
}

// Postponed reports whether the last round waits for the controllers, and so has no result.
func (b *Binder) Postponed() bool { return !b.postponedUntil.IsZero() }

// RefusedPods returns the number of pods with a reported refusal.
func (b *Binder) RefusedPods() int {
	n := 0
	for _, x := range b.suspects {
		if x.Reported() {
			n++
		}
	}
	return n
}
