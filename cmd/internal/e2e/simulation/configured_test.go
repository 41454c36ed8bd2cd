package simulation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// These invariants come from the configuration. They hold during every apply and revert, whatever its plan showed.

// nodesAreNotOvercommitted adds up the requests of the containers on the nodes that have just been given a pod.
func nodesAreNotOvercommitted(v *state.Snapshot, events []state.Event) error {
	for i := range events {
		was, _ := events[i].Before.(*object.Pod)
		is, _ := events[i].After.(*object.Pod)
		if is == nil || is.Spec.Node == "" || was != nil && was.Spec.Node != "" {
			continue
		}
		n, _ := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: is.Spec.Node})
		if n.Status.Resync.Undecided() {
			continue // after a recovery, the rows of the pods that it runs are added before the others are dropped
		}
		cpu, memory := n.Status.CPU, n.Status.Memory
		for p := range v.PodsOn(n.Name) {
			if t := v.Template(p); t != nil && !p.Terminal() {
				for _, c := range t.Containers {
					cpu, memory = cpu-c.Resources.CPU, memory-c.Resources.Memory
				}
			}
		}
		if cpu < 0 || memory < 0 {
			return fmt.Errorf("with %s, %s has %d millicores and %d bytes left", is.Ref(), n.Name, cpu, memory)
		}
	}
	return nil
}

// abortedVersionsNeverComplete checks the deployments that have just been written.
func abortedVersionsNeverComplete(events []state.Event) error {
	for i := range events {
		was, _ := events[i].Before.(*object.Deployment)
		is, _ := events[i].After.(*object.Deployment)
		if was != nil && is != nil && is.Status.Proven != was.Status.Proven && is.Status.Proven == is.Spec.Aborted && is.Status.Observed == is.Version {
			return fmt.Errorf("%s has completed %s", is.Ref(), is.Spec.Aborted)
		}
	}
	return nil
}

// rolloutKeepsItsLimit checks a write of a workload's controller against the state from which it was computed: it
// leaves as many ready pods as the update block demands, or stops none, or may make room.
func rolloutKeepsItsLimit(v *state.Snapshot, x write, lowest lowestReady) error {
	o, _ := v.Get(x.key)
	if _, isSet := o.(*object.ReplicaSet); isSet && x.controller.Name() == string(x.key.Kind) {
		return setKeepsReadyPods(v, o.(*object.ReplicaSet), x)
	}
	w, ok := o.(object.Workload)
	if !ok || !x.key.Kind.Rolls() || x.controller.Name() != string(x.key.Kind) {
		return nil
	}
	for _, c := range x.changes.Changes {
		if c.Ref == x.key && c.Part == object.PartStatus { // it may note a lost node in the same write
			w = w.Clone().(object.Workload)
			object.CopyStatus(w, c.Object.Object)
		}
	}
	if err := rollsOnlyForNewValues(v, o.(object.Workload), w); err != nil {
		return err
	}
	want, _ := w.Pods()
	if d, ok := w.(*object.Deployment); ok && d.Status.Canary != nil {
		want -= max(0, d.Status.Canary.Later) // an update by zones adds these replicas in later zones
	}
	spare := mayLack(v, w)
	if c := v.Reverting(w.Head().Stack, x.key); c != nil && !c.Before.IsZero() {
		spare = max(spare, mayLack(v, c.Before.Object.(object.Workload)))
	}
	before, after := readyPods(v, x.key, nil), readyPods(v, x.key, &x.changes)
	if mayMakeRoom := lowest.note(v, o.(object.Workload), w, before, after); after < before && after < want-spare && !mayMakeRoom {
		return fmt.Errorf("%s wants %d pods and may lack %d, but goes from %d to %d ready ones: %s", x.key, want, spare, before, after, x.changes.Reason)
	}
	return nil
}

// mayLack returns how many pods the configuration of a workload lets an update take away.
func mayLack(v *state.Snapshot, w object.Workload) int {
	want, _ := w.Pods()
	r, rolls := w.Rollout()
	if !rolls || r.Update.Strategy == "recreate" {
		return want
	}
	switch w := w.(type) {
	case *object.StatefulSet:
		return 1 + len(w.Status.Away)
	case *object.Deployment:
		if t := w.Template(); len(t.WritesDirectories()) > 0 || slices.ContainsFunc(t.Persistent(), func(m object.PodVolume) bool {
			x, ok := state.Find[*object.PersistentVolume](v, m.Ref(w.Namespace))
			return !m.ReadOnly && (!ok || !x.Spec.Shared)
		}) {
			return want // its data has one writer
		}
		return r.Update.Unavailable.Of(want, false)
	}
	spare := max(1, r.Update.Unavailable.Of(want, false))
	for p := range v.PodsOf(w.Ref()) { // a daemon set does not wait for nodes on which its pods cannot run
		if p.Status.Reason == object.ReasonUnplaceable {
			spare++
		}
	}
	return spare
}

// setKeepsReadyPods holds for a replica set that is scaled down: the pods that are not ready go first.
func setKeepsReadyPods(v *state.Snapshot, set *object.ReplicaSet, x write) error {
	if before, after := readyPods(v, x.key, nil), readyPods(v, x.key, &x.changes); after < before && set.Spec.OutOf == nil {
		return fmt.Errorf("%s wants %d pods, but goes from %d to %d ready ones: %s", x.key, set.Spec.Replicas, before, after, x.changes.Reason)
	}
	return drainWaitsForReplacements(v, set, x)
}

// drainWaitsForReplacements holds for a deployment whose pods can run side by side. With a disruption budget, it does
// not wait for replacements that have no room; checkStops checks that the budget holds.
func drainWaitsForReplacements(v *state.Snapshot, set *object.ReplicaSet, x write) error {
	d, ok := state.Find[*object.Deployment](v, set.Owner)
	if !ok || mayLack(v, d) >= d.Replicas() || len(set.Spec.Pod.Persistent())+len(set.Spec.Pod.WritesDirectories()) > 0 {
		return nil
	}
	ready, drained, unplaceable := 0, 0, 0
	for p := range v.PodsOf(x.key) {
		ready += serves(p)
		if d.Spec.Budget != nil && !p.Spec.Stop && p.Status.Reason == object.ReasonUnplaceable {
			unplaceable++
		}
		if slices.ContainsFunc(x.changes.Changes, func(c object.Change) bool {
			next, ok := c.Object.Object.(*object.Pod)
			return ok && c.Ref == p.Ref() && next.Spec.Stop && isVoluntary(next)
		}) {
			drained += serves(p)
		}
	}
	if ns, ok := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: set.Namespace}); ok && d.Spec.Budget != nil {
		used := v.UsageIn(set.Namespace)
		if cpu, memory := set.Spec.Pod.Asks(); !ns.Spec.Quota.Covers(object.Quota{Pods: used.Pods + 1, CPU: used.CPU + cpu, Memory: used.Memory + memory}) {
			unplaceable++
		}
	}
	if drained > 0 && ready-drained < set.Spec.Replicas-unplaceable {
		return fmt.Errorf("%s wants %d pods, but moves %d of %d ready ones: %s", x.key, set.Spec.Replicas, drained, ready, x.changes.Reason)
	}
	return nil
}

// readyPods returns how many ready pods an owner keeps after some changes, which may be nil. Pods that leave their
// nodes are a matter of disruption budgets.
func readyPods(v *state.Snapshot, owner object.Ref, c *object.Changeset) (n int) {
	written := func(o object.Object) object.Object {
		for i := 0; c != nil && i < len(c.Changes); i++ {
			if x := &c.Changes[i]; x.Ref == o.Ref() && x.Part == object.PartSpec && !x.Object.IsZero() {
				return x.Object.Object
			}
		}
		return o
	}
	for o := range v.Owned(owner) {
		if p, ok := o.(*object.Pod); !ok {
			n += readyPods(v, o.Ref(), c)
		} else if next := written(p).(*object.Pod); !next.Spec.Stop || isVoluntary(next) || strings.Contains(next.Spec.StopWhy, "node") {
			n += serves(p)
		}
	}
	if set, ok := state.Find[*object.ReplicaSet](v, owner); ok {
		n = min(n, written(set).(*object.ReplicaSet).Spec.Replicas)
	}
	return n
}

// endpointsListReadyPods holds whenever the leader is idle. Outside of a transition, they are exactly the ready pods
// that the selector selects.
func endpointsListReadyPods(v *state.Snapshot) error {
	for e := range state.All[*object.Endpoints](v, object.KindEndpoints) {
		s, ok := state.Find[*object.Service](v, e.Owner)
		if !ok {
			return fmt.Errorf("%s has no service", e.Ref())
		}
		for _, x := range e.Spec.Ready {
			p, ok := state.Find[*object.Pod](v, object.Ref{Kind: object.KindPod, Namespace: e.Namespace, Name: x.Pod})
			if ok && p.Status.Primary && s.Spec.Role == object.ServiceRolePrimary && p.Spec.Stop {
				continue // it has the role until it ends
			}
			if !ok || p.Spec.Stop || p.Status.Outcome != "" || !p.Status.Ready && !s.Spec.IncludeUnready || len(s.Status.Versions) == 0 && !object.HasLabels(p.Labels, s.Spec.Selector) {
				return fmt.Errorf("%s lists %s", e.Ref(), x.Pod)
			}
		}
		if s.Spec.Role != "" {
			continue // see servicesFollowRoles
		}
		for p := range v.PodsWith(s.Namespace, s.Spec.Selector) {
			if serves(p) == 1 && p.Status.Outcome == "" && !s.Spec.Preview && !e.Spec.Serves(p.Name, p.Status.Address) {
				return fmt.Errorf("%s lacks %s", e.Ref(), p.Name)
			}
		}
	}
	return nil
}

// transitionsEnd holds at rest: only an unfinished or failed release keeps former names, ports and rules in use.
func transitionsEnd(v *state.Snapshot) error {
	for s := range v.List(object.KindStack) {
		if rev, ok := v.NewestRevision(s.Head().Name); ok && rev.Status.Phase != object.RevisionHealthy && rev.Status.Phase != object.RevisionReverted {
			return nil
		}
	}
	for o := range v.InTransition() {
		if !slices.ContainsFunc(v.RevisionsSinceHealthy(o.Head().Stack), func(r *object.Revision) bool { return r.Status.Phase == object.RevisionFailed }) {
			return fmt.Errorf("%s has the status %+v", o.Ref(), o.StatusPtr())
		}
	}
	return nil
}

// healthyRevisionWorks holds when a revision becomes healthy: its jobs have succeeded, and it has not rolled out an
// image that cannot start.
func healthyRevisionWorks(v *state.Snapshot, rev *object.Revision) error {
	for i := 0; i < len(rev.Spec.Changes) && rev.Status.Phase == object.RevisionHealthy; i++ {
		c := &rev.Spec.Changes[i]
		w, ok := state.Find[object.Workload](v, c.Ref)
		if !ok || c.Owns || w.Head().Stack != rev.Spec.Stack || !c.Runs && !c.Ref.Kind.Rolls() {
			continue
		}
		if c.Retries && reportsDegraded(v, []object.Ref{rev.Ref()}, c.Ref) {
			continue // it had failed before
		}
		if job, ok := w.(*object.Job); ok && job.Status.Phase != object.JobSucceeded {
			return fmt.Errorf("%s is healthy, but %s is: %s", rev.Ref(), c.Ref, describe(job))
		}
		for p := range v.PodsFor(c.Ref) {
			if t := v.Template(p); rev.Spec.Cause != object.CauseRevert && p.Created > rev.Created && !p.Spec.Stop && p.Spec.Node != "" && t != nil && hasBrokenImage(t) && hasBrokenImage(w.Template()) && object.AutoscaleOf(w) == nil {
				return fmt.Errorf("%s is healthy, but %s is: %s", rev.Ref(), p.Ref(), describe(p))
			}
		}
	}
	return nil
}

func hasBrokenImage(t *object.PodTemplate) bool {
	return slices.ContainsFunc(t.Containers, func(c object.Container) bool { return strings.HasSuffix(c.Image, ":"+brokenVersion) })
}
