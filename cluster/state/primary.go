package state

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// PrimaryOf returns the member of a stateful set that has the primary role, or nil.
func (v *Snapshot) PrimaryOf(set object.Ref) *object.Pod {
	if set.Kind != object.KindStatefulSet {
		return nil
	}
	return object.PrimaryAmong(v.PodSet(set).Like(AnyPod, v.HasRoles))
}

// HasRoles reports whether a pod has a primary probe.
func (v *Snapshot) HasRoles(p *object.Pod) bool {
	return p.Owner.Kind == object.KindStatefulSet && v.Template(p).PrimaryProbe() != nil
}

// AssignRoles decides the roles of a node's pods after a report, whose statuses c already writes. The order of claims is
// thus that of the log, and does not depend on any clock. A pod gets the role only through a report of its own node, so
// the role never returns to the stale claim of a silent one.
func (v *Snapshot) AssignRoles(c *object.Changeset, node string) {
	a := roleAssignment{v: v, c: c}
	var claimants []*object.Pod
	for p := range v.PodsOn(node) {
		if !v.HasRoles(p) {
			continue
		}
		if reported := a.written(p); reported != nil {
			carryRole(&p.Status, reported)
		}
		if now := a.current(p); now.Status.Primary && !now.Terminal() {
			claimants = append(claimants, p)
		}
	}
	for _, p := range claimants {
		a.decideClaim(p)
	}
}

// carryRole sets the masters' fields in a reported status. A pod loses its role with its claim.
func carryRole(stored, reported *object.PodStatus) {
	if reported.Primary {
		reported.PrimaryIndex = stored.PrimaryIndex
		reported.Superseded = stored.Superseded
		return
	}
	wasPrimary := stored.Primary || stored.Superseded
	reported.PrimaryIndex = 0
	reported.Superseded = wasPrimary && !reported.Ready
}

// roleAssignment reads and writes the statuses of pods through a changeset.
type roleAssignment struct {
	v *Snapshot
	c *object.Changeset
}

// decideClaim gives a pod the role and takes it from the other members, unless its claim is stale.
func (a roleAssignment) decideClaim(stored *object.Pod) {
	members := a.v.PodSet(stored.Owner).With(AnyPod)
	primary := object.PrimaryAmong(func(yield func(*object.Pod) bool) {
		members(func(p *object.Pod) bool { return yield(a.current(p)) })
	})
	hasRole := primary != nil && primary.Name == stored.Name
	isRefused := primary != nil && !hasRole && !a.displaces(stored, primary)
	if isRefused || a.yieldsToLostPrimary(stored) {
		a.supersede(stored)
		return
	}
	for other := range members { // concurrent reports may have given the role to two
		if other.Name != stored.Name && a.current(other).Status.PrimaryIndex > 0 {
			a.supersede(other)
		}
	}
	if !hasRole {
		status := a.edit(stored)
		status.PrimaryIndex = a.v.Index() + 1
		status.Superseded = false
	}
}

// yieldsToLostPrimary reports whether a former primary has just returned with its old claim, while its successor is lost.
// The successor may still serve, or return too. A claim that outlasts the return gets the role with a later heartbeat.
func (a roleAssignment) yieldsToLostPrimary(stored *object.Pod) bool {
	hasOldClaim := stored.Status.Primary && stored.Status.Superseded
	if !hasOldClaim {
		return false
	}
	if _, isRecent := a.returnOf(stored); !isRecent && !a.v.factsFor(stored).unheard {
		return false
	}
	for p := range a.v.PodSet(stored.Owner).With(PodUnready) {
		if p.Status.Phase == object.PodLost && p.Status.PrimaryIndex > 0 {
			return true
		}
	}
	return false
}

// returnOf returns when the condition of a pod's node last changed, and whether that was so recently that the pod may
// not have noticed an election.
func (a roleAssignment) returnOf(p *object.Pod) (at time.Time, isRecent bool) {
	node, ok := Find[*object.Node](a.v, nodeRef(p.Spec.Node))
	if !ok {
		return time.Time{}, false
	}
	return node.Status.Since, a.c.Time.Sub(node.Status.Since) < timing.NodeTimeout
}

// displaces reports whether a claim shows a promotion that is newer than that of the primary. A former primary may
// start with its old role, and a node that was silent may report a promotion of long ago. Such claims do not count
// against a primary whose node still reports.
func (a roleAssignment) displaces(stored, primary *object.Pod) bool {
	switch {
	case stored.Status.Primary:
		return false // the claim is not new
	case a.v.factsFor(primary).unheard:
		return true
	case stored.Status.Superseded:
		return false
	case a.v.factsFor(stored).unheard:
		return a.returnTogether(stored, primary)
	}
	return true
}

// returnTogether reports whether the node of the primary has only just returned from an absence that it shared with
// the node of a claimant. The primary's claim then proves nothing either. For example, both were cut off from the
// masters, and the claimant was promoted meanwhile. It gets the role whichever node reports first.
func (a roleAssignment) returnTogether(claimant, primary *object.Pod) bool {
	silent, ok := Find[*object.Node](a.v, nodeRef(claimant.Spec.Node))
	returned, isRecent := a.returnOf(primary)
	return ok && isRecent && returned.After(silent.Status.SilentSince)
}

func (a roleAssignment) supersede(p *object.Pod) {
	if a.current(p).Status.Superseded {
		return
	}
	status := a.edit(p)
	status.PrimaryIndex = 0
	status.Superseded = true
}

// written returns the status that the changeset writes for a pod, or nil.
func (a roleAssignment) written(p *object.Pod) *object.PodStatus {
	for _, x := range a.c.Changes {
		if x.Part == object.PartStatus && x.Ref == p.Ref() {
			return &x.Object.Object.(*object.Pod).Status
		}
	}
	return nil
}

// current returns a pod with the status that it has after the changeset. One that it deletes, as after a recovery, has none.
func (a roleAssignment) current(p *object.Pod) *object.Pod {
	if slices.ContainsFunc(a.c.Changes, func(x object.Change) bool { return x.Op == object.OpDelete && x.Ref == p.Ref() }) {
		return &object.Pod{Meta: p.Meta}
	}
	if status := a.written(p); status != nil {
		return &object.Pod{Meta: p.Meta, Spec: p.Spec, Status: *status}
	}
	return p
}

// edit returns the status that the changeset writes for a pod, and adds that write if necessary.
func (a roleAssignment) edit(p *object.Pod) *object.PodStatus {
	if a.written(p) == nil {
		a.c.UpdateStatus(p, p)
	}
	return a.written(p)
}
