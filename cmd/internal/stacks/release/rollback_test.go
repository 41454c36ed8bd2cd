package release

import (
	"maps"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// TestRollbackOfStackThatWasStillNew returns to release 2, which changed the stack a while release 1 was creating b.
func TestRollbackOfStackThatWasStillNew(t *testing.T) {
	revision := func(stack string, number, release int, phase object.RevisionPhase) *object.Revision {
		r := &object.Revision{Meta: object.Meta{Created: uint64(10 * release)}, Status: object.RevisionStatus{Phase: phase},
			Spec: object.RevisionSpec{Stack: stack, Number: number, Parent: number - 1, Cause: "apply", Release: object.Release{Environment: "prod", Number: release}}}
		if number == 1 {
			r.Spec.Membership = object.MembershipJoins
		}
		return r
	}
	stacks := []*object.Stack{
		{Meta: object.Meta{Name: "a"}, Spec: object.StackSpec{Environment: "prod"}},
		{Meta: object.Meta{Name: "b"}, Spec: object.StackSpec{Environment: "prod"}},
	}
	for name, c := range map[string]struct {
		first *object.Revision
		want  map[string]int
	}{
		"it became healthy":  {revision("b", 1, 1, object.RevisionHealthy), map[string]int{"a": 1, "b": 1}},
		"it was superseded":  {revision("b", 1, 1, object.RevisionSuperseded), map[string]int{"a": 1}},
		"it has failed":      {revision("b", 1, 1, object.RevisionFailed), map[string]int{"a": 1}},
		"it was reverted":    {revision("b", 1, 1, object.RevisionReverted), map[string]int{"a": 1, "b": 0}},
		"it was added later": {revision("b", 1, 3, object.RevisionSuperseded), map[string]int{"a": 1, "b": 0}},
	} {
		h := Of("prod", stacks, []*object.Revision{c.first, revision("a", 1, 2, object.RevisionHealthy), revision("b", 2, 4, object.RevisionHealthy)})
		target, err := h.Target(2)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := h.Rollback(target); err != nil || !maps.Equal(got.Stacks, c.want) {
			t.Errorf("%s: got %v and the error %v, want %v", name, got, err, c.want)
		}
	}
}

func TestReleaseAfterARevert(t *testing.T) {
	for name, c := range map[string]struct {
		before Entry
		want   int
	}{
		"a healthy release":     {Entry{Release: object.Release{Number: 2}, Phase: object.RevisionHealthy}, 2},
		"an incomplete release": {Entry{Release: object.Release{Number: 2}, Phase: object.RevisionFailed}, 0},
		"a change to one stack": {Entry{Phase: object.RevisionHealthy}, 0},
	} {
		h := History{Entries: []Entry{
			{Index: 40, Release: object.Release{Number: 4}, Phase: object.RevisionHealthy},
			{Index: 31, Cause: object.CauseRevert, Phase: object.RevisionHealthy},
			{Index: 30, Release: object.Release{Number: 3}, Phase: object.RevisionReverted},
			c.before,
		}}
		if got := h.ReleaseAt(&h.Entries[1]); got != c.want {
			t.Errorf("a revert to %s: got release %d, want %d", name, got, c.want)
		}
	}
}
