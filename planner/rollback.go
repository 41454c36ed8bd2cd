package planner

import (
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// RollbackTo returns the desired state of a stack that goes back to one of its revisions, or of
// some of its objects: each object that changed since gets the content from before its first
// change. For a whole stack, numbers of replicas go back if the configuration changed them; those
// that were changed by hand stay. For single objects all numbers stay.
func RollbackTo(v *state.Snapshot, to plan.Revision) (plan.Desired, error) {
	revisions := Revisions(v, to.Stack)
	target, err := RevisionAt(to.Stack, revisions, to.Number)
	if err != nil {
		return plan.Desired{}, err
	}
	at := revisions[target]
	if phase := at.Status.Phase; phase != object.RevisionHealthy {
		return plan.Desired{}, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("revision %d of %s is %s", to.Number, to.Stack, phase),
			Hint: "Choose one that became healthy; see: berth history"}
	}
	r := plan.Desired{Stack: to.Stack, Cause: "rollback", Target: to.Number, Outputs: at.Spec.Outputs, Uses: at.Spec.Uses, Source: at.Spec.Source, Moves: movesBack(revisions[:target], to.Only)}
	now := Declared(v, to.Stack)
	want := AsOf(now, revisions[:target])
	for _, r := range givenAway(v, to.Stack, revisions[:target]) {
		delete(want, r)
	}
	pinAsOf(want, revisions[target:])
	current := maps.Clone(now)
	for _, m := range r.Moves {
		current[m.To] = now[m.From]
	}
	for ref, o := range want {
		if is := current[ref]; is != nil && (len(to.Only) > 0 || object.ScaledByHand(is, revisions)) {
			want[ref] = object.KeepReplicas(o, is)
		} else if is != nil && ref.Kind.Rolls() {
			want[ref] = withConfiguredReplicas(o, revisions[target:])
		}
	}
	if len(to.Only) > 0 {
		r.Cause = "undo"
		want, r.Targets = revertObjects(to.Only, r.Moves, now, want)
	}
	r.Objects = asDesired(to.Stack, want)
	return r, requireDigests(want)
}

// givenAway returns the objects that some revisions of a stack, the newest first, have left in it, and that
// have moved to another stack since. They are no longer this stack's to roll back, even if that stack has
// released or deleted them.
func givenAway(v *state.Snapshot, stack string, revisions []*object.Revision) (out []object.Ref) {
	taken := map[object.Ref]uint64{} // the index of the last revision that took each object
	for rev := range state.All[*object.Revision](v, object.KindRevision) {
		for i := range rev.Spec.Changes {
			if c := &rev.Spec.Changes[i]; c.Leaves == stack && rev.Status.Phase == object.RevisionHealthy && rev.Spec.Cause != object.CauseRevert {
				taken[c.Ref] = max(taken[c.Ref], rev.Created)
			}
		}
	}
	seen := map[object.Ref]bool{}
	for _, rev := range revisions {
		for i := range rev.Spec.Changes {
			c := &rev.Spec.Changes[i]
			o, exists := v.Get(c.Ref)
			switch opened := c.Wave <= rev.Status.Wave; {
			case seen[c.Ref], c.After.IsZero() || c.After.Head().Stack != stack:
			case !exists && taken[c.Ref] >= rev.Created, exists && o.Head().Stack != stack && (opened || o.Head().Stack != ""):
				out = append(out, c.Ref)
			}
			seen[c.Ref] = true
		}
	}
	return out
}

// pinParts gives what instances make in a plan that leads back the images that were pinned after a
// revision. Resource types make these objects again, without pins.
func pinParts(v *state.Snapshot, stack string, target int, parts []plan.Object) {
	revisions := Revisions(v, stack)
	newer := slices.IndexFunc(revisions, func(r *object.Revision) bool { return r.Spec.Number <= target })
	if newer < 0 {
		newer = len(revisions)
	}
	then := AsOf(Declared(v, stack), revisions[:newer])
	for _, r := range revisions[newer:] { // the stack's revisions do not show that an object has moved to another one
		for i := range r.Spec.Changes {
			if c := &r.Spec.Changes[i]; then[c.Ref] == nil && !c.After.IsZero() {
				then[c.Ref] = c.After.Object
			}
		}
	}
	pinAsOf(then, revisions[newer:])
	for i := range parts {
		was, known := then[parts[i].Object.Ref()]
		if !known { // its revisions have been deleted
			was, _ = v.Get(parts[i].Object.Ref())
		}
		parts[i].Object = object.Repinned(parts[i].Object, was)
	}
}

// Revisions returns the stored revisions of a stack, the newest first.
func Revisions(v *state.Snapshot, stack string) []*object.Revision {
	out := slices.Collect(state.All[*object.Revision](v, object.KindRevision, state.OfStack(stack)))
	slices.SortFunc(out, func(a, b *object.Revision) int { return b.Spec.Number - a.Spec.Number })
	return out
}

// RevisionAt returns the index of a revision in the list of a stack's stored revisions.
func RevisionAt(stack string, newestFirst []*object.Revision, number int) (int, error) {
	i := slices.IndexFunc(newestFirst, func(r *object.Revision) bool { return r.Spec.Number == number })
	if i >= 0 {
		return i, nil
	}
	e := &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("the stack %s has no revision %d, or it was deleted", stack, number)}
	if n := len(newestFirst); n > 0 {
		e.Hint = fmt.Sprintf("Those kept are %d to %d.", newestFirst[n-1].Spec.Number, newestFirst[0].Spec.Number)
	}
	return 0, e
}

// revertObjects returns what a stack declares if only some of its objects go back, and the
// addresses to which the plan is limited. Objects that were renamed since get their former name
// again.
func revertObjects(only []object.Ref, moves []plan.Move, now, then map[object.Ref]object.Object) (want map[object.Ref]object.Object, targets []string) {
	want = maps.Clone(now)
	back := func(r object.Ref) bool {
		if want[r] = then[r]; want[r] == nil {
			delete(want, r)
			return false
		}
		return true
	}
	for _, r := range only {
		back(r)
		targets = append(targets, r.String())
	}
	for _, m := range moves {
		if back(m.To) {
			targets = append(targets, m.To.String())
		}
	}
	return want, targets
}

// requireDigests returns an error if the caller may not see the digests of a secret: a plan could
// not show whether its values change.
func requireDigests(objects map[object.Ref]object.Object) error {
	for _, r := range slices.SortedFunc(maps.Keys(objects), object.Ref.Compare) {
		if objects[r].Head().Instance.IsZero() && lacksDigest(objects[r]) {
			return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("you may not compare the values of %s with those of an earlier revision: that needs exec in %s", r.Address(), r.Namespace),
				Hint: fmt.Sprintf("Who has it: berth auth who-can exec secrets -n %s", r.Namespace)}
		}
	}
	return nil
}

// asDesired returns former objects as a stack declares them, ordered by reference. What its instances
// of resource types make is left out: Expander adds it.
func asDesired(stack string, objects map[object.Ref]object.Object) []plan.Object {
	out := make([]plan.Object, 0, len(objects))
	for _, r := range slices.SortedFunc(maps.Keys(objects), object.Ref.Compare) {
		o := objects[r]
		if !o.Head().Instance.IsZero() {
			continue
		}
		after := o.Head().After
		out = append(out, plan.Object{Address: o.Head().DeclaredAt(), Object: object.WithoutSealed(plan.Declare(o, stack, "", after)), DependsOn: after})
	}
	return out
}

// movesBack returns the moves that undo those of the given revisions, which are ordered from the newest
// to the oldest. With only, it returns the moves of these objects alone.
func movesBack(revisions []*object.Revision, only []object.Ref) []plan.Move {
	var former object.FormerNames
	for _, rev := range slices.Backward(revisions) {
		former.Add(rev)
	}
	var out []plan.Move
	for now, first := range former.All() {
		if len(only) == 0 || slices.Contains(only, now) {
			out = append(out, plan.Move{From: now, To: first})
		}
	}
	return out
}
