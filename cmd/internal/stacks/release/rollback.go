package release

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// Target returns the release with a number. For 0, it returns the newest healthy entry that differs from what runs.
func (h *History) Target(number int) (*Entry, error) {
	hint := "See: berth history --all"
	if h.Environment != "" {
		hint += " --environment " + h.Environment
	}
	if number == 0 {
		if n := object.HealthyBefore(h.asOneStack()); n > 0 {
			return &h.Entries[len(h.Entries)-n], nil
		}
		return nil, &object.Error{Code: object.CodeNotFound, Message: "no earlier release was healthy and differs from the running one", Hint: hint}
	}
	switch e := h.find(func(e *Entry) bool { return e.Number == number }); {
	case e == nil:
		return nil, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("there is no release %d, or its revisions were deleted", number), Hint: hint}
	case e.Phase != object.RevisionHealthy:
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("release %d is %s, and a rollback needs a healthy one", number, e.Phase), Hint: hint}
	default:
		return e, nil
	}
}

// ReleaseAt returns the number of the release that ran after an entry, or 0 if that state was no release.
// After a revert, it is the release before the failed change.
func (h *History) ReleaseAt(at *Entry) int {
	e := h.find(func(e *Entry) bool {
		return e.Index <= at.Index && e.Phase != object.RevisionReverted && e.Cause != object.CauseRevert
	})
	if e == nil || e.Phase != object.RevisionHealthy {
		return 0
	}
	return e.Number
}

// asOneStack returns a revision for each entry, with the changes of all its stacks. The oldest has the number 1.
func (h *History) asOneStack() []*object.Revision {
	out, numbers := make([]*object.Revision, len(h.Entries)), map[uint64]int{}
	for i, e := range slices.Backward(h.Entries) {
		numbers[e.Index] = len(out) - i
		x := &object.Revision{Spec: object.RevisionSpec{Number: numbers[e.Index], Target: numbers[e.ReturnsTo]}, Status: object.RevisionStatus{Phase: e.Phase}}
		if e.Cause != object.CauseRollback || x.Spec.Target != 0 { // the rollback of one stack counts like an apply
			x.Spec.Cause = e.Cause
		}
		for _, r := range e.Revisions {
			for _, c := range r.Spec.Changes {
				if c.Wave <= r.Status.Wave || r.Status.Phase == object.RevisionHealthy {
					c.Wave = 0
					x.Spec.Changes = append(x.Spec.Changes, c)
				}
			}
		}
		out[i] = x
	}
	return out
}

// Rollback returns the request that returns all stacks to their state after an entry. A stack that existed
// before it became a member goes back no further than that. A stack whose creation had not become healthy has no
// state to return to, so it stays as it is.
func (h *History) Rollback(to *Entry) (*plan.Rollback, error) {
	const applyHint = "Check out the commit of that release, and apply it."
	out := &plan.Rollback{Environment: h.Environment, Index: to.Index, Stacks: map[string]int{}}
	for _, s := range h.stacks {
		list := h.revisions[s.Name]
		if len(list) == 0 {
			continue
		}
		latest := max(to.Index, list[h.sinceJoining(list)-1].Created-1)
		newer := slices.IndexFunc(list, func(r *object.Revision) bool { return r.Created <= latest && r.Status.Phase == object.RevisionHealthy })
		creating := func(r *object.Revision) bool { return r.Created <= latest && creates(r, list) }
		switch first := slices.IndexFunc(list, creating); {
		case first >= 0 && (newer < 0 || first < newer):
			if !s.Exists(list) {
				return nil, &object.Error{Code: object.CodeNotFound, Message: "the stack " + s.Name + " was not yet healthy in that release, and has been destroyed since", Hint: applyHint}
			}
		case newer >= 0:
			out.Stacks[s.Name] = list[newer].Spec.Number
		case list[len(list)-1].Spec.Parent == 0:
			out.Stacks[s.Name] = 0
		default:
			return nil, &object.Error{Code: object.CodeNotFound, Message: "the history of the stack " + s.Name + " does not reach back to that release", Hint: applyHint}
		}
	}
	return out, nil
}

// creates reports whether a revision has added its stack, for the first time or again, and was not reverted.
func creates(r *object.Revision, all []*object.Revision) bool {
	again := slices.ContainsFunc(all, func(x *object.Revision) bool { return x.Spec.Number == r.Spec.Parent && x.Spec.Cause == "destroy" })
	return r.Status.Phase != object.RevisionReverted && r.Spec.Cause != object.CauseRevert && (r.Spec.Parent == 0 || again || r.Spec.Membership == object.MembershipJoins)
}
