package revision

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// stage is a part of a release. No revision of a sequence begins a stage before all have finished the earlier ones.
type stage int

const (
	stageRestore stage = iota // the first wave of reverts, which each opens right after the one before it
	stageRoll                 // creations and updates, in the order of the stacks
	stageReroute              // waves that only delete ingresses, whose services and pods may be in any stack
	stageRemove               // other deletions, in the reverse order of the stacks; in reverts, in all stacks at once
	stageDone
)

// nextWave returns the wave that follows the open one, or 0.
func nextWave(r *object.Revision) (next int) {
	wave := r.Status.Wave
	if r.Spec.Cause == object.CauseRevert && wave < r.Spec.Waves { // its first and last wave may be empty
		return wave + 1
	}
	for i := range r.Spec.Changes {
		if n := r.Spec.Changes[i].Wave; n > wave && (next == 0 || n < next) {
			next = n
		}
	}
	return next
}

// dueWave returns the wave that a revision is in, or that it waits for.
func dueWave(r *object.Revision) int {
	if r.Status.Rolled.IsZero() {
		return r.Status.Wave
	}
	return nextWave(r)
}

// stageOf returns the stage that a revision is in, or that it waits for.
func stageOf(r *object.Revision) stage {
	wave, waits := dueWave(r), !r.Status.Rolled.IsZero()
	writes := func(c object.RevisionChange) bool { return c.Wave >= wave && c.Op != object.OpDelete && !c.Last }
	removes := func(c object.RevisionChange) bool { return c.Wave == wave && c.Ref.Kind != object.KindIngress }
	switch reverts := r.Spec.Cause == object.CauseRevert; {
	case r.Status.Phase.Final(), waits && wave == 0:
		return stageDone
	case reverts && wave <= 1:
		return stageRestore
	case reverts && wave < r.Spec.Waves, !reverts && (wave == 0 || r.Spec.Cause == "destroy" || slices.ContainsFunc(r.Spec.Changes, writes)):
		return stageRoll
	case !reverts && r.Spec.Cause != object.CauseRestore && !slices.ContainsFunc(r.Spec.Changes, removes):
		return stageReroute
	}
	return stageRemove
}

// revisionNamed returns a revision, or nil.
func revisionNamed(v *state.Snapshot, name string) *object.Revision {
	r, _ := state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: name})
	return r
}

// sequenceOf returns a revision together with the others of its sequence that exist, in their order.
func sequenceOf(v *state.Snapshot, of *object.Revision) (all []*object.Revision) {
	for r := of; r != nil; r = revisionNamed(v, r.Spec.Sequence.Previous) {
		all = append(all, r)
	}
	slices.Reverse(all)
	for r := revisionNamed(v, of.Spec.Sequence.Next); r != nil; r = revisionNamed(v, r.Spec.Sequence.Next) {
		all = append(all, r)
	}
	return all
}

// releaseOf is sequenceOf that also finds the other revisions of a restore.
func releaseOf(v *state.Snapshot, of *object.Revision) (all []*object.Revision) {
	if of.Spec.Cause != object.CauseRestore {
		return sequenceOf(v, of)
	}
	for s := range v.List(object.KindStack) {
		if r, ok := v.NewestRevision(s.Head().Name); ok && r.Name == of.Name {
			all = append(all, of)
		} else if ok && r.Created == of.Created {
			all = append(all, r)
		}
	}
	return all
}

// checkRestoredDeletions refuses to delete what a stack still reads because its part of the same restore was reverted.
func (a *reconciler) checkRestoredDeletions(changes []*object.RevisionChange) *object.Error {
	if a.rev.Spec.Cause != object.CauseRestore {
		return nil
	}
	for r := range state.All[*object.Revision](a.State, object.KindRevision) {
		if r.Created != a.rev.Created || r.Status.Phase != object.RevisionReverting && r.Status.Phase != object.RevisionReverted {
			continue
		}
		for _, reader := range r.Spec.Changes {
			if t := object.TemplateOf(reader.Before.Object); t != nil {
				for _, read := range t.ReadRefs(reader.Ref.Namespace) {
					if c := a.change(read); c != nil && c.Op == object.OpDelete && slices.Contains(changes, c) {
						return object.Errorf(object.CodeConflict, read, "is still read by %s, because %s has failed", reader.Ref.Address(), r.Name)
					}
				}
			}
		}
	}
	return nil
}

// whoseWave returns the revisions of a restore that may go on. They share the numbers of their waves. One that waits
// for a person or a node holds back its own sequence, and only the deletions of the others.
func whoseWave(v *state.Snapshot, of *object.Revision) []*object.Revision {
	running := slices.DeleteFunc(releaseOf(v, of), func(r *object.Revision) bool {
		return r.Status.Phase != object.RevisionRunning && !r.RollsInSequence() || stageOf(r) == stageDone
	})
	slices.SortStableFunc(running, func(a, b *object.Revision) int { return dueWave(a) - dueWave(b) })
	lowest, within := map[stage]int{}, map[string]int{} // the lowest due wave plus one, for each stage and sequence
	return slices.DeleteFunc(running, func(r *object.Revision) bool {
		wave, sequence := dueWave(r)+1, cmp.Or(r.Spec.Sequence.First, r.Name)
		lowest[stageRemove], within[sequence] = cmp.Or(lowest[stageRemove], wave), cmp.Or(within[sequence], wave)
		if wave == within[sequence] && WaitOf(&r.Status) == "" && r.Status.Phase != object.RevisionPaused {
			lowest[stageRoll] = cmp.Or(lowest[stageRoll], wave)
		}
		return wave > min(within[sequence], cmp.Or(lowest[stageOf(r)], wave))
	})
}

// whoseTurn returns the revisions of a sequence that may go on. While the stacks roll one by one, a neighbor of the
// given revision stands for those beyond it.
func whoseTurn(v *state.Snapshot, of *object.Revision) (due []*object.Revision) {
	if of.Spec.Cause == object.CauseRestore && stageOf(of) != stageDone {
		return whoseWave(v, of)
	}
	reverts, parallel := of.Spec.Cause == object.CauseRevert, of.Spec.Parallelism > 0
	for _, r := range []*object.Revision{revisionNamed(v, of.Spec.Sequence.Previous), of, revisionNamed(v, of.Spec.Sequence.Next)} {
		if r != nil && !parallel && (!reverts && stageOf(r) == stageRoll || reverts && r.Status.Wave == 0 && stageOf(r) == stageRestore) {
			return append(due, r)
		}
	}
	all, first := sequenceOf(v, of), stageDone
	for _, r := range all {
		if s := stageOf(r); s < first {
			first, due = s, append(due[:0], r)
		} else if s == first && !r.Status.Phase.Final() {
			due = append(due, r)
		}
	}
	switch {
	case first == stageRoll && due[0] == all[0] && due[0].Status.Wave == 0: // it begins the transitions of all stacks
		return due[:1]
	case first == stageRoll, first == stageRemove && !reverts:
		return admit(all, due, first)
	case first == stageDone && parallel: // many may finish at once, and one ends them all
		return due[:min(1, len(due))]
	}
	return due
}

// admit returns those of the revisions in a stage that are under way, and as many more as the parallelism of their
// sequence allows. A stack rolls after those that it needs, and deletes before them. None begins while one is paused.
func admit(all, inStage []*object.Revision, s stage) (due []*object.Revision) {
	limit, unfinished, needed := max(1, all[0].Spec.Parallelism), map[string]bool{}, map[string]bool{}
	var waiting []*object.Revision
	for _, r := range inStage {
		if unfinished[r.Name] = true; r.Status.Phase == object.RevisionPaused {
			due, limit = append(due, r), 0
		} else if isUnderWay(r) {
			due = append(due, r)
		} else {
			waiting = append(waiting, r)
		}
	}
	if s == stageRemove {
		slices.Reverse(waiting)
		for _, r := range slices.Backward(all) {
			for _, name := range r.Spec.Needs {
				needed[name] = needed[name] || needed[r.Name] || unfinished[r.Name]
			}
		}
		clear(unfinished)
	}
	for _, r := range waiting {
		if len(due) < limit && !needed[r.Name] && !slices.ContainsFunc(r.Spec.Needs, func(name string) bool { return unfinished[name] }) {
			due = append(due, r)
		}
	}
	return due
}

// isUnderWay reports whether a revision has its turn already. Side by side, it keeps that until it has rolled.
func isUnderWay(r *object.Revision) bool {
	if r.Status.Rolled.IsZero() {
		return r.Status.Wave > 0
	}
	return r.Spec.Parallelism > 0 && stageOf(r) == stageRoll
}

// awaitedNearby is a shortcut for revisions that roll side by side. It returns the first of their sequence or a
// neighbor, if that alone shows that a revision has to wait.
func awaitedNearby(v *state.Snapshot, r *object.Revision) *object.Revision {
	q, own := r.Spec.Sequence, stageOf(r)
	for _, name := range []string{q.First, q.Previous, q.Next} {
		x := revisionNamed(v, name)
		if x == nil || name == r.Name || x.Status.Phase.Final() {
			continue
		}
		if s := stageOf(x); s < own || own == stageDone && name == q.Previous || name == q.First && s == stageRoll && x.Status.Wave == 0 {
			return x
		}
	}
	return nil
}

// awaitedBy returns another revision of its sequence for which a revision waits, or nil.
func awaitedBy(v *state.Snapshot, r *object.Revision) *object.Revision {
	restores := r.Spec.Cause == object.CauseRestore && dueWave(r) > 0
	if r.Spec.Sequence.IsZero() && !restores || isUnderWay(r) {
		return nil
	}
	if r.Spec.Parallelism > 0 {
		if other := awaitedNearby(v, r); other != nil {
			return other
		}
	}
	if due := whoseTurn(v, r); len(due) > 0 && !slices.Contains(due, r) {
		return due[0]
	}
	return nil
}

// sequenceKeys returns the revisions that may go on because of an event, and the neighbors of its revision.
func sequenceKeys(v *state.Snapshot, e state.Event) (keys []object.Ref) {
	was, _ := e.Before.(*object.Revision)
	is, _ := e.After.(*object.Revision)
	r := cmp.Or(is, was)
	restores := r.Spec.Cause == object.CauseRestore
	if was == nil || r.Spec.Sequence.IsZero() && !restores ||
		is != nil && was.Status.Wait == is.Status.Wait && was.Status.Phase == is.Status.Phase && was.Status.Wave == is.Status.Wave && was.Status.Rolled.Equal(is.Status.Rolled) {
		return nil
	}
	woken := []*object.Revision{revisionNamed(v, r.Spec.Sequence.Previous), revisionNamed(v, r.Spec.Sequence.Next)}
	if restores && is != nil && was.Status.Wait != is.Status.Wait {
		woken = releaseOf(v, r)
	} else if restores {
		woken = append(woken, whoseWave(v, r)...)
	} else if r.Spec.Parallelism > 0 {
		if is != nil && is.RollsInSequence() { // the neighbors only have to notice its loss
			woken = nil
		}
		if passesTurn(v, was, r) {
			woken = append(woken, slices.DeleteFunc(whoseTurn(v, r), isUnderWay)...)
		}
	} else if r.RollsInSequence() || r.Spec.Cause == object.CauseRevert || r.Status.Phase == object.RevisionSuperseded {
		woken = append(woken, whoseTurn(v, r)...)
	}
	for _, x := range woken {
		if x != nil && !x.Status.Phase.Final() && !(restores && x.Status.Rolled.IsZero()) {
			keys = append(keys, x.Ref())
		}
	}
	return keys
}

// passesTurn reports whether a change of a revision may let others begin that roll side by side with it.
func passesTurn(v *state.Snapshot, was, is *object.Revision) bool {
	if !is.RollsInSequence() { // either all have ended, or its stack has left the sequence
		newest, ok := v.NewestRevision(is.Spec.Stack)
		return ok && newest.Name != is.Name && is.HasRolled()
	}
	return !isUnderWay(is) || was.Status.Phase != is.Status.Phase || stageOf(was) != stageOf(is) || is.Spec.Sequence.Previous == ""
}

// waitsForTurn reports whether the revision has to wait for another one of its sequence, and says so.
func (a *reconciler) waitsForTurn() bool {
	now := *a.rev
	now.Status = a.status
	switch other := awaitedBy(a.State, &now); {
	case other == nil:
		return false
	case a.rev.Spec.Cause == object.CauseRestore && WaitOf(&other.Status) != "":
		a.status.Message = fmt.Sprintf("waits for %s, which waits for a person or a node. See: berth rollout status --stack %s", other.Name, other.Spec.Stack)
	case a.status.Rolled.IsZero() && a.rev.Spec.Parallelism > 0:
		a.status.Message = "waits for its turn among the other stacks"
	case a.status.Rolled.IsZero():
		a.status.Message = fmt.Sprintf("waits for revision %d of the stack %s", other.Spec.Number, other.Spec.Stack)
	case a.rev.Spec.Cause == object.CauseRevert || a.rev.Spec.Cause == object.CauseRestore || a.rev.Spec.Sequence.Next == "" || a.rev.Spec.Parallelism > 0:
		a.status.Message = "waits for the other stacks"
	default:
		a.status.Message = "waits for the later stacks of the release"
	}
	return true
}
