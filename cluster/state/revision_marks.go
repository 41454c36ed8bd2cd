package state

import (
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

var (
	revertMark    = object.Ref{Kind: object.KindRevision, Name: "revert"}
	returningMark = object.Ref{Kind: object.KindRevision, Name: "returning"}
	awaitingMark  = object.Ref{Kind: object.KindRevision, Name: "awaiting"}
)

func awaitedMark(workload object.Ref) object.Ref {
	return labelMark(object.KindRevision, workload.Namespace, string(workload.Kind), workload.Name)
}

// marksOfRevision returns the marks by which an unfinished revision is found from objects of other stacks.
func marksOfRevision(o object.Object) (marks []object.Ref) {
	rev, ok := o.(*object.Revision)
	if !ok || rev.Status.Phase.Final() {
		return nil
	}
	returns := func(c object.RevisionChange) bool {
		return c.Leaves != "" || !c.After.IsZero() && c.After.Head().Stack != rev.Spec.Stack
	}
	if rev.Spec.Cause == object.CauseRevert {
		if marks = append(marks, revertMark); slices.ContainsFunc(rev.Spec.Changes, returns) {
			marks = append(marks, returningMark)
		}
	}
	if len(rev.Status.Awaits) > 0 {
		marks = append(marks, awaitingMark)
	}
	for _, x := range rev.Status.Awaits {
		marks = append(marks, awaitedMark(x.Workload))
	}
	return marks
}

// ReturningReverts yields the unfinished reverts that give objects back to other stacks or to none, ordered by name.
func (v *Snapshot) ReturningReverts() iter.Seq[object.Ref] {
	return v.links(v.idx.byMark, returningMark)
}

// Awaiting yields the unfinished revisions that wait for a workload which they have restarted, ordered by name.
func (v *Snapshot) Awaiting(workload object.Ref) iter.Seq[object.Ref] {
	return v.links(v.idx.byMark, awaitedMark(workload))
}

// AwaitingAny yields the unfinished revisions that wait for any workload which they have restarted, ordered by name.
func (v *Snapshot) AwaitingAny() iter.Seq[object.Ref] { return v.links(v.idx.byMark, awaitingMark) }

// HasUnfinishedRevert reports whether any stack is being reverted. It is cheap enough to ask for each pod.
func (v *Snapshot) HasUnfinishedRevert() bool {
	for range v.links(v.idx.byMark, revertMark) {
		return true
	}
	return false
}

// Reverting returns the change by which an unfinished revert restores a workload of a stack, or nil. The change is
// empty if the revert only restarts the workload.
func (v *Snapshot) Reverting(stack string, workload object.Ref) *object.RevisionChange {
	if !v.HasUnfinishedRevert() {
		return nil
	}
	reverts := slices.AppendSeq(slices.Collect(v.ReturningReverts()), v.Awaiting(workload))
	if rev, ok := v.NewestRevision(stack); ok {
		reverts = append(reverts, rev.Ref())
	}
	for _, ref := range slices.Backward(reverts) {
		rev, _ := Find[*object.Revision](v, ref)
		if rev.Spec.Cause != object.CauseRevert || rev.Status.Phase.Final() {
			continue
		}
		if i := slices.IndexFunc(rev.Spec.Changes, func(c object.RevisionChange) bool { return c.To == workload }); i >= 0 {
			return &rev.Spec.Changes[i] // it has the workload under its former name
		} else if i := slices.IndexFunc(rev.Spec.Changes, func(c object.RevisionChange) bool { return c.Ref == workload }); i >= 0 {
			return &rev.Spec.Changes[i]
		} else if slices.ContainsFunc(rev.Status.Awaits, func(x object.AwaitedRestart) bool { return x.Workload == workload }) {
			return &object.RevisionChange{}
		}
	}
	return nil
}
