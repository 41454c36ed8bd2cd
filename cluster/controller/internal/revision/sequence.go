package revision

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// sequenceKeys returns the revisions before and after one in its sequence, if an event changes what
// they wait for.
func sequenceKeys(e state.Event) []object.Ref {
	was, _ := e.Before.(*object.Revision)
	is, _ := e.After.(*object.Revision)
	if was != nil && is != nil && was.Status.Phase == is.Status.Phase && was.Status.Rolled.Equal(is.Status.Rolled) {
		return nil
	}
	var keys []object.Ref
	s := reconcile.EventObject(e).(*object.Revision).Spec.Sequence
	for _, name := range []string{s.Previous, s.Next} {
		if name != "" {
			keys = append(keys, object.Ref{Kind: object.KindRevision, Name: name})
		}
	}
	return keys
}

// waitsForSequence reports whether the revision has nothing to do because of the others of its
// sequence: it is not its turn, or it has rolled and others have not.
func (a *reconciler) waitsForSequence() bool {
	s := a.rev.Spec.Sequence
	before, exists := a.revision(s.Previous)
	if a.rev.Spec.Cause == object.CauseRevert {
		if !exists || before.Status.Phase.Final() || a.status.Wave > 0 {
			return false
		}
		a.status.Message = fmt.Sprintf("waits until %s has ended", before.Name)
		return true
	}
	for _, name := range []string{s.Previous, s.Next} {
		if name == "" {
			continue
		}
		// The revisions of a sequence end in one entry. This one was deleted, or its stack.
		if r, ok := a.revision(name); !ok || !r.RollsInSequence() {
			a.revertWithout(name)
			return true
		}
	}
	switch {
	case !a.status.Rolled.IsZero():
		a.status.Message = "waits for the stacks after it"
	case exists && before.Status.Rolled.IsZero():
		a.status.Message = fmt.Sprintf("waits until %s is complete", before.Name)
	default:
		return false
	}
	return true
}

// revision returns a revision by its name; false for "".
func (a *reconciler) revision(name string) (*object.Revision, bool) {
	return state.Find[*object.Revision](a.State, object.Ref{Kind: object.KindRevision, Name: name})
}

// sequence returns the revisions of the sequence that exist, in their order, ready to be written
// together with this one.
func (a *reconciler) sequence() []*reconciler {
	first := a.rev
	for r, ok := first, true; ok; r, ok = a.revision(r.Spec.Sequence.Previous) {
		first = r
	}
	var all []*reconciler
	for r, ok := first, true; ok; r, ok = a.revision(r.Spec.Sequence.Next) {
		x := a
		if r.Name != a.rev.Name {
			x = &reconciler{Work: a.Work, workloads: a.workloads, rev: r, status: r.Status}
			x.stack, _ = state.Find[*object.Stack](a.State, object.Ref{Kind: object.KindStack, Name: r.Spec.Stack})
		}
		all = append(all, x)
	}
	return all
}

// revertWithout reverts the sequence because one of its revisions was deleted, or the stack of that.
func (a *reconciler) revertWithout(name string) {
	st := &a.status
	st.Object, st.Reason, st.LastLog = object.Ref{Kind: object.KindRevision, Name: name}, "deleted", nil
	st.Message = "it rolls in a sequence with this revision, and was deleted or replaced"
	a.revertSequence()
}

// completeSequence ends all revisions of the sequence as healthy, after the last one has rolled.
func (a *reconciler) completeSequence() {
	all := a.sequence()
	if lost := all[0].rev.Spec.Sequence.Previous; lost != "" {
		a.revertWithout(lost)
		return
	}
	for _, x := range all {
		if x.stack == nil || !x.rev.RollsInSequence() {
			a.revertWithout(x.rev.Name)
			return
		}
	}
	for _, x := range all {
		x.complete()
		if x != a {
			x.write()
		}
	}
}

// revertSequence reverts the revision, and with it all of its sequence. The stack whose rollout has
// begun last goes back first. Those that have rolled are healthy: they follow one by one, so that no
// more pods are replaced at a time than before. Stacks that the others may need reverted do not wait: the
// first one, and those whose config maps or secrets they read.
func (a *reconciler) revertSequence() {
	all := a.sequence()
	var last *object.Revision
	for i := len(all) - 1; i >= 0; i-- {
		x := all[i]
		if x != a {
			if x.stack == nil || !x.rev.RollsInSequence() {
				continue
			}
			x.status.Object, x.status.Reason = a.rev.Ref(), a.status.Reason
			x.status.Message = a.rev.Name + ", which rolls in a sequence with it, has failed"
			if i == 0 { // the owners of the other stacks may be no readers of this one
				x.status.Object = a.status.Object
				x.status.Message += ": " + a.status.Message
			}
			x.RecordEvent(x.rev.Ref(), reconcile.LevelWarning, "failed", "%s", x.status.Message)
		}
		if rev := x.revert(); rev != nil && len(all) > 1 {
			rev.Spec.Sequence.First = x.rev.Spec.Sequence.First
			if last == nil {
				last = rev
			} else if i > 0 && !a.isReadElsewhere(rev) {
				rev.Spec.Sequence.Previous, last.Spec.Sequence.Next, last = last.Name, rev.Name, rev
			}
		}
		if x != a {
			x.write()
		}
	}
}

// isReadElsewhere reports whether workloads of other stacks read a config map or secret that a revision updates.
func (a *reconciler) isReadElsewhere(rev *object.Revision) bool {
	return slices.ContainsFunc(rev.Spec.Changes, func(c object.RevisionChange) bool {
		if c.After.IsZero() || object.ContentDigest(c.Before.Object) == object.ContentDigest(c.After.Object) {
			return false
		}
		for _, kind := range object.Workloads() {
			for reader := range a.State.Readers(c.Ref, kind) {
				if a.get(reader).Head().Stack != rev.Spec.Stack {
					return true
				}
			}
		}
		return false
	})
}

// awaitsRevertOf reports whether this revert has to wait until another one of its sequence has given up an
// object. It does not wait if that one may be waiting for it.
func (a *reconciler) awaitsRevertOf(o object.Object) bool {
	ours := a.rev.Spec.Sequence
	other, ok := a.State.NewestRevision(o.Head().Stack)
	if !ok || a.rev.Spec.Cause != object.CauseRevert || ours.First == "" || ours.Next != "" ||
		other.Spec.Cause != object.CauseRevert || other.Spec.Sequence.First != ours.First || other.Status.Phase.Final() {
		return false
	}
	return changeOf(other, o.Ref()) != nil && (!slices.Contains(other.Status.Opened, o.Ref()) || isStopping(o))
}
