package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks/release"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// History returns the revisions of a stack, newest first.
func (x *Survey) History(stack string) []*object.Revision {
	if x.revisions == nil {
		x.revisions = map[string][]*object.Revision{}
		for _, o := range x.all {
			if r, ok := o.(*object.Revision); ok {
				x.revisions[r.Spec.Stack] = append(x.revisions[r.Spec.Stack], r)
			}
		}
		for _, list := range x.revisions {
			slices.SortFunc(list, func(a, b *object.Revision) int { return b.Spec.Number - a.Spec.Number })
		}
	}
	return x.revisions[stack]
}

// sequencesOf returns the revisions that were applied together, in their order, by the name of the first.
func sequencesOf(objects []object.Object) map[string][]*object.Revision {
	members := map[string]*object.Revision{}
	for _, o := range objects {
		if r, ok := o.(*object.Revision); ok && r.Spec.Sequence.First != "" && r.Spec.Cause != object.CauseRevert {
			members[r.Name] = r
		}
	}
	out := map[string][]*object.Revision{}
	var add func(name string)
	add = func(name string) {
		if r := members[name]; r != nil {
			delete(members, name)
			add(r.Spec.Sequence.Previous)
			out[r.Spec.Sequence.First] = append(out[r.Spec.Sequence.First], r)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		add(name)
	}
	return out
}

// SequenceOf returns the revisions that were applied with one. A revert stands for the revision that it reverts.
func (x *Survey) SequenceOf(r *object.Revision) []*object.Revision {
	if all := x.sequences[r.Spec.Sequence.First]; len(all) > 0 {
		return all
	}
	parent, ok := x.ByRef[object.Ref{Kind: object.KindRevision, Name: object.RevisionName(r.Spec.Stack, r.Spec.Parent)}].(*object.Revision)
	if ok && r.Spec.Cause == object.CauseRevert {
		r = parent
	}
	return []*object.Revision{r}
}

// Applied is the revisions of one apply, as far as the user may read them.
type Applied struct {
	Revisions []*object.Revision
	Cause     *object.Revision // the one that has failed, or else the first
}

// ReleaseOf returns the apply that a revision belongs to.
func (x *Survey) ReleaseOf(r *object.Revision) Applied {
	all := x.SequenceOf(r)
	return Applied{all, cmp.Or(progress.Cause(all), all[0])}
}

// Title returns "Release 4 of staging", or "" for a single revision outside of a release.
func (a Applied) Title() string {
	if r := a.Cause.Spec.Release; r.Number > 0 {
		return fmt.Sprintf("Release %d of %s", r.Number, r.Environment)
	}
	if len(a.Revisions) == 1 {
		return ""
	}
	return "The release of " + phrase.FirstNames(a.Stacks(), 4)
}

// Stacks returns the stacks in the order of the apply.
func (a Applied) Stacks() (names []string) {
	for _, r := range a.Revisions {
		names = append(names, r.Spec.Stack)
	}
	return names
}

// Phase returns the phase of the apply as a whole.
func (a Applied) Phase() object.RevisionPhase { return release.Group(a.Revisions)[0].Phase }

// Setbacks describes the phases of a release that has not succeeded.
var Setbacks = map[object.RevisionPhase]string{
	object.RevisionPaused:    "is paused",
	object.RevisionReverting: "failed and is being reverted",
	object.RevisionReverted:  "failed and was reverted",
	object.RevisionFailed:    "failed and could not be reverted",
}

// Culprit returns what has stopped a release: "deployment.web in shop, of the stack front".
func (a Applied) Culprit() string {
	stack := "the stack " + a.Cause.Spec.Stack
	switch failed := a.Cause.Status.Object; {
	case failed.IsZero():
		return stack
	case progress.FailedItself(a.Cause):
		return Called(failed) + ", of " + stack
	default:
		return Called(failed)
	}
}
