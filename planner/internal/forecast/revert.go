package forecast

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// maxRevertPods is the number of pods that a plan may start or stop and still have its revert forecast.
const maxRevertPods = 1000

// A revert whose result may depend on the speed of the nodes is simulated speedRounds times. In each round, another
// share of the nodes starts pods slowStart earlier than the rest.
const (
	speedRounds = 3
	slowStart   = time.Second
)

// checkpoint is a moment of a simulation from which another one can continue.
type checkpoint struct {
	state *state.Snapshot
	queue *controller.Queue
	now   time.Time
}

// noteCheckpoint keeps the last moment at which the release can still be reverted. The changes of the writers are about
// to be applied to v.
func (r *simulation) noteCheckpoint(v *state.Snapshot, writers []workItem) {
	if !r.forecastsRevert || !slices.ContainsFunc(writers, r.endsRevision) {
		return
	}
	r.beforeEnd = &checkpoint{state: v, queue: r.queue.Clone(), now: r.now}
	for _, w := range writers {
		r.beforeEnd.queue.Add(w.controller, w.key)
	}
}

// endsRevision reports whether a write lets a revision of the plan succeed or fail.
func (r *simulation) endsRevision(w workItem) bool {
	return slices.Contains(r.revisions, w.key) && slices.ContainsFunc(w.result.Changes.Changes, func(c object.Change) bool {
		rev, ok := c.Object.Object.(*object.Revision)
		return ok && c.Ref == w.key && rev.Status.Phase != object.RevisionRunning
	})
}

// hasDoubtfulRevert reports whether the revert of the release may lack capacity, and can be simulated.
func (r *simulation) hasDoubtfulRevert(before *state.Snapshot, p *object.Plan, f *object.Forecast) bool {
	tooLarge := max(f.Start, f.Stop) > maxRevertPods
	return r.beforeEnd != nil && !tooLarge && !r.log.hasRoomForRevert(before, p, f)
}

// addRevert adds what happens if the release is reverted: where its forecast fails, or else just before it succeeds.
// If the revert may have to stop ready pods to succeed, the forecast gets the floors that allow this.
func (r *simulation) addRevert(before *state.Snapshot, p *object.Plan, f *object.Forecast) {
	planned := *p
	planned.Forecast = *f
	result, contended := r.forecastRevert(before, &planned)
	f.Revert = result
	dependsOnTiming := contended && r.log.mayFragment(before, f)
	needsFloors := result.LacksCapacity || dependsOnTiming
	if !needsFloors || p.Revert.NoFloors {
		return
	}
	planned.Forecast.Lowest = withRevertFloors(before, r.beforeEnd.state, p, f.Lowest)
	if result.Failure != "" && !slices.Equal(planned.Forecast.Lowest, f.Lowest) {
		result, _ = r.forecastRevert(before, &planned)
	}
	if result.Failure != "" {
		return
	}
	f.Lowest = planned.Forecast.Lowest
	f.Revert = object.RevertForecast{}
	if mayCrowdOut(before, f) {
		f.Revert = r.forecastUnevenRevert(before, &planned)
	}
}

// forecastUnevenRevert returns the first failure of a revert on nodes of different speeds.
func (r *simulation) forecastUnevenRevert(before *state.Snapshot, p *object.Plan) object.RevertForecast {
	model := r.nodes.model
	model.Choose = nil
	model.Pull = 0
	nodes := slices.Sorted(maps.Keys(r.log.nodes))
	for round := range min(speedRounds, len(nodes)) {
		slow := map[string]bool{}
		for i, node := range nodes {
			slow[node] = i%speedRounds != round
		}
		if result := r.simulateRevert(before, p, model, slow).revertResult(); result.Failure != "" {
			return result
		}
	}
	return object.RevertForecast{}
}

// forecastRevert returns the result of the revert of a plan that has its forecast. A revert follows no start order, so
// if its pods compete for capacity, it also has to succeed with pods that start sooner and stop later.
func (r *simulation) forecastRevert(before *state.Snapshot, p *object.Plan) (_ object.RevertForecast, contended bool) {
	model := r.nodes.model
	model.Choose = nil // custom schedulers are asked only about pods that the plan shows
	back := r.simulateRevert(before, p, model, nil)
	if result := back.revertResult(); result.Failure != "" || back.log.startOrder(false) == nil {
		return result, false
	}
	model.Pull = 0
	model.Stop *= 4
	return r.simulateRevert(before, p, model, nil).revertResult(), true
}

// simulateRevert continues from the checkpoint with the revert, and returns that simulation at its end.
func (r *simulation) simulateRevert(before *state.Snapshot, p *object.Plan, model NodeModel, slow map[string]bool) *simulation {
	from := r.beforeEnd
	back := newSimulation(from.queue.Clone(), from.state.Fork(), p, from.now, model, r.each)
	back.stopped = r.stopped
	back.nodes.slow = slow
	back.nodes.ignoresHistory = r.nodes.ignoresHistory
	maps.Copy(back.log.scope, r.log.scope)
	back.nodes.addPods(from.state)
	back.storeForecast(before, p)
	if r.outcome == OutcomeFailed {
		back.reconcileAll() // the release fails again
	}
	back.revisions = back.abort(r.revisions)
	if len(back.revisions) > 0 {
		back.advance()
	}
	return back
}

// revertResult describes the first of the simulated reverts that has failed.
func (r *simulation) revertResult() object.RevertForecast {
	after := r.fork.Snapshot()
	for _, ref := range r.revisions {
		if rev, ok := state.Find[*object.Revision](after, ref); ok && hasFailed(rev) {
			return object.RevertForecast{Failure: describeFailure(rev), LacksCapacity: lacksCapacity(after, rev)}
		}
	}
	return object.RevertForecast{}
}

// lacksCapacity reports whether a revision has failed because of full nodes or a quota.
func lacksCapacity(v *state.Snapshot, rev *object.Revision) bool {
	for o := range v.Owned(rev.Status.Object) { // a deployment waits for its quota until the progress deadline
		if set, _ := limitedByQuota(v, o.Ref()); set != nil {
			return true
		}
	}
	return rev.Status.Reason == object.ReasonUnplaceable || rev.Status.Reason == object.ReasonQuota
}

// storeForecast gives the revisions of a plan the parts of its forecast that a revert reads. The simulation had to commit
// them without these.
func (r *simulation) storeForecast(before *state.Snapshot, p *object.Plan) {
	committed, _ := object.Commit(p, before.Get, "forecast", r.now)
	for _, x := range committed.Changes {
		rev, ok := state.Find[*object.Revision](r.fork.Snapshot(), x.Ref)
		if !ok {
			continue
		}
		planned := &x.Object.Object.(*object.Revision).Spec
		next := rev.Clone().(*object.Revision)
		next.Spec.Placements = planned.Placements
		next.Spec.Order = planned.Order
		next.Spec.Promise = planned.Promise
		c := object.Changeset{Author: "forecast", Time: r.now}
		c.Update(rev, next)
		_ = r.apply(c) // there is no other writer
	}
}

// abort gives up the revisions that have not ended, and returns their reverts.
func (r *simulation) abort(revisions []object.Ref) (reverts []object.Ref) {
	for _, ref := range revisions {
		if rev, ok := state.Find[*object.Revision](r.fork.Snapshot(), ref); ok && !rev.Status.Phase.Final() && rev.Status.RevertedBy == 0 {
			next := rev.Clone().(*object.Revision)
			next.Spec.Aborted = "forecast"
			c := object.Changeset{Author: "forecast", Time: r.now}
			c.Update(rev, next)
			_ = r.apply(c) // there is no other writer
		}
	}
	r.reconcileAll()
	for _, ref := range revisions {
		if rev, ok := state.Find[*object.Revision](r.fork.Snapshot(), ref); ok && rev.Status.RevertedBy > 0 {
			reverts = append(reverts, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(rev.Spec.Stack, rev.Status.RevertedBy)})
		}
	}
	return reverts
}

// withRevertFloors returns the availabilities with a floor for each deployment of the plan's stacks that can spare one pod.
func withRevertFloors(before, after *state.Snapshot, p *object.Plan, lowest []object.Availability) []object.Availability {
	formerNames := map[object.Ref]object.Ref{}
	for i := range p.Changes {
		formerNames[p.Changes[i].Ref] = p.Changes[i].From
	}
	out := slices.Clone(lowest)
	for i, a := range out {
		was, existed := state.Find[*object.Deployment](before, cmp.Or(formerNames[a.Workload], a.Workload))
		is, exists := state.Find[*object.Deployment](after, a.Workload)
		if !existed || !exists || !slices.Contains(p.Stacks(), is.Stack) {
			continue
		}
		floor := min(was.Status.Ready, was.Replicas(), is.Replicas()) - 1
		if floor >= max(requiredPods(was, p.Guards), requiredPods(is, p.Guards)) {
			out[i].RevertFloor = floor
		}
	}
	return out
}

// requiredPods returns how many pods of a deployment must stay ready when a revert makes room.
func requiredPods(d *object.Deployment, g object.Guards) int {
	least := 1
	if d.Spec.Budget != nil {
		least = max(least, d.Spec.Budget.Least(d.Replicas()))
	}
	if g.MinReady != nil {
		least = max(least, g.MinReady.Of(d.Replicas(), true))
	}
	return least
}
