package object

import (
	"math"
	"slices"
)

// HealthyBefore returns the number of the newest healthy revision that differs from the release that a stack runs:
// where the whole stack goes back to. A rollback that has not succeeded keeps its target. Without any it returns 0.
// Revisions after which the stack did not exist are skipped, because going back to them would destroy it.
func HealthyBefore(newestFirst []*Revision) int {
	var since netChanges
	running, undone := false, false // a healthy revision has been passed; it is a revert
	for _, r := range newestFirst {
		switch phase := r.Status.Phase; {
		case phase == RevisionHealthy && since.differs() && !since.recreatesStack(r):
			return r.Spec.Number
		case phase == RevisionHealthy:
			running, undone = true, r.Spec.Cause == CauseRevert
		case phase == RevisionReverted:
			continue
		case r.Spec.Cause == "rollback" && (!running || undone):
			return r.Spec.Target
		}
		if !undone {
			since.add(r, running)
		}
	}
	return 0
}

// netChanges is the sum of consecutive revisions.
type netChanges struct {
	objects map[Ref][2]Object // before the oldest and after the newest
	unknown bool              // the objects do not show all that has changed
}

// add adds an older revision. complete says that the pods run what it and the newer ones have declared.
func (n *netChanges) add(r *Revision, complete bool) {
	if n.objects == nil {
		n.objects = map[Ref][2]Object{}
	}
	n.unknown = n.unknown || !complete || len(r.Spec.Changes) == 0
	for _, c := range r.Spec.Changes {
		if c.Retries || c.Wave > r.Status.Wave && r.Status.Phase != RevisionHealthy {
			continue
		}
		n.unknown = n.unknown || c.Before.IsZero() && c.After.IsZero() || c.Owns
		if newer, ok := n.objects[c.Ref]; ok {
			c.After.Object = newer[1]
		}
		n.objects[c.Ref] = [2]Object{c.Before.Object, c.After.Object}
	}
}

func (n *netChanges) differs() bool {
	for _, x := range n.objects {
		if x[0] != x[1] && (x[0] == nil || x[1] == nil || !Equal(x[0], x[1]) || !SamePins(x[0], x[1])) {
			return true
		}
	}
	return n.unknown
}

// recreatesStack reports whether the changes follow a destroy, or the revert of a creation, that has left nothing of the
// stack as far as they show.
func (n *netChanges) recreatesStack(after *Revision) bool {
	if s := &after.Spec; s.Cause != "destroy" && s.Cause != CauseRevert && s.Membership != MembershipEnds {
		return false
	}
	owned := func(o Object) bool { return o != nil && o.Head().Stack != "" }
	for _, x := range n.objects {
		if owned(x[0]) {
			return false
		}
	}
	return !slices.ContainsFunc(after.Spec.Changes, func(c RevisionChange) bool { return c.Op != OpDelete && (c.After.IsZero() || owned(c.After.Object)) })
}

// OnlyRetries reports whether the revision does nothing but try rollouts again.
func (o *Revision) OnlyRetries() bool {
	return len(o.Spec.Changes) > 0 && !slices.ContainsFunc(o.Spec.Changes, func(c RevisionChange) bool { return !c.Retries })
}

// ChangedLast returns the newest revision that gave an object its present specification, or
// nil. Revisions that failed and were put back do not count, and neither does what put them back.
func ChangedLast(newestFirst []*Revision, of Ref) *Revision {
	if i := changedLast(newestFirst, of); i >= 0 {
		return newestFirst[i]
	}
	return nil
}

func changedLast(newestFirst []*Revision, of Ref) int {
	return slices.IndexFunc(newestFirst, func(r *Revision) bool {
		return r.Spec.Cause != CauseRevert && r.Status.Phase != RevisionReverted && r.change(of) != nil && !r.change(of).Retries
	})
}

// VersionBefore returns the number of the newest healthy revision before the one that gave
// an object its present version; another number of replicas is none. It returns 0 if the
// object did not exist then: going back would delete it.
func VersionBefore(newestFirst []*Revision, of Ref) int {
	i := changedLast(newestFirst, of)
	for i >= 0 && newestFirst[i].change(of).scales() {
		older := changedLast(newestFirst[i+1:], of)
		if older < 0 {
			return 0
		}
		i += 1 + older
	}
	if i < 0 {
		return 0
	}
	for n, r := range newestFirst[i:] {
		if n > 0 && r.Status.Phase == RevisionHealthy {
			return r.Spec.Number
		}
		if c := r.change(of); c != nil && c.Op == OpCreate && c.From.IsZero() && r.Status.Phase != RevisionReverted {
			return 0
		}
	}
	return 0
}

// change returns what the revision does to an object, or nil.
func (o *Revision) change(of Ref) *RevisionChange {
	if i := slices.IndexFunc(o.Spec.Changes, func(c RevisionChange) bool { return c.Ref == of }); i >= 0 {
		return &o.Spec.Changes[i]
	}
	return nil
}

// scales reports whether a change gives an object another number of replicas and does
// nothing else.
func (c *RevisionChange) scales() bool {
	if c.Op != OpUpdate || c.Before.IsZero() || c.After.IsZero() {
		return false
	}
	fields := append(Compare(c.Before.Object, c.After.Object).Fields(), PinFields(c.Before.Object, c.After.Object)...)
	return len(fields) == 1 && fields[0].Path == "replicas"
}

// KeepReplicas returns then, an earlier state of a workload, with the number of replicas that
// it has now.
func KeepReplicas(then, now Object) Object {
	w, ok := now.(Workload)
	if !ok {
		return then
	}
	n, _ := w.Rollout()
	if n.Replicas == nil {
		return then
	}
	next := then.Clone()
	r, _ := next.(Workload).Rollout()
	*r.Replicas = *n.Replicas
	return next
}

// ScaledByHand reports whether an object has another number of replicas than its configuration
// gave it, also if revisions have kept that number since: ways back do, and what
// ignore_changes names.
func ScaledByHand(o Object, newestFirst []*Revision) bool {
	scaled := func(o Object) bool {
		return slices.ContainsFunc(o.Head().Edits, func(e Edit) bool { return e.Path == "replicas" })
	}
	if scaled(o) {
		return true
	}
	name := o.Ref()
	for _, r := range newestFirst {
		c := r.change(name)
		if c == nil {
			continue
		}
		if was := r.change(c.From); was != nil { // it was renamed
			name, c = c.From, &RevisionChange{Before: Any{Object: Renamed(was.Before.Object, c.Ref)}, After: c.After}
		}
		if c.Before.IsZero() || c.After.IsZero() || slices.ContainsFunc(Compare(c.Before.Object, c.After.Object).Fields(), func(f FieldDiff) bool { return f.Path == "replicas" }) {
			return false
		}
		if scaled(c.Before.Object) {
			return true
		}
	}
	return false
}

// SinceWholeApply returns the revisions that were not reverted, back to and including the newest one that has applied or
// destroyed the whole stack. It leaves out the reverts.
func SinceWholeApply(newestFirst []*Revision) (list []*Revision) {
	kept := math.MaxInt // a revert takes back all revisions after its target
	for _, r := range newestFirst {
		if r.Spec.Cause == CauseRevert {
			kept = min(kept, r.Spec.Target)
			continue
		}
		if r.Spec.Number > kept || r.Status.Phase == RevisionReverted {
			continue
		}
		list = append(list, r)
		if (r.Spec.Cause == "apply" || r.Spec.Cause == "destroy") && !r.Spec.Source.Partial {
			break
		}
	}
	return list
}
