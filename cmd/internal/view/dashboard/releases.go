package dashboard

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/release"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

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

// sequenceOf returns the revisions that were applied with one. A revert stands for the revision that it reverts.
func (x *cardSet) sequenceOf(r *object.Revision) []*object.Revision {
	if all := x.sequences[r.Spec.Sequence.First]; len(all) > 0 {
		return all
	}
	parent, ok := x.objects[object.Ref{Kind: object.KindRevision, Name: object.RevisionName(r.Spec.Stack, r.Spec.Parent)}].(*object.Revision)
	if ok && r.Spec.Cause == object.CauseRevert {
		r = parent
	}
	return []*object.Revision{r}
}

// applied is the revisions of one apply, as far as the user may read them.
type applied struct {
	revisions []*object.Revision
	cause     *object.Revision // the one that has failed, or else the first
}

func (x *cardSet) releaseOf(r *object.Revision) applied {
	all := x.sequenceOf(r)
	return applied{all, cmp.Or(progress.Cause(all), all[0])}
}

// title returns "Release 4 of staging", or "" for a single revision outside of a release.
func (a applied) title() string {
	if r := a.cause.Spec.Release; r.Number > 0 {
		return fmt.Sprintf("Release %d of %s", r.Number, r.Environment)
	}
	if len(a.revisions) == 1 {
		return ""
	}
	return "The release of " + phrase.FirstNames(a.stacks(), 4)
}

func (a applied) stacks() (names []string) {
	for _, r := range a.revisions {
		names = append(names, r.Spec.Stack)
	}
	return names
}

func (a applied) phase() object.RevisionPhase { return release.Group(a.revisions)[0].Phase }

// setbacks describes the phases of a release that has not succeeded.
var setbacks = map[object.RevisionPhase]string{
	object.RevisionPaused:    "is paused",
	object.RevisionReverting: "failed and is being reverted",
	object.RevisionReverted:  "failed and was reverted",
	object.RevisionFailed:    "failed and could not be reverted",
}

// culprit returns what has stopped a release: "deployment.web in shop, of the stack front".
func (a applied) culprit() string {
	stack := "the stack " + a.cause.Spec.Stack
	switch failed := a.cause.Status.Object; {
	case failed.IsZero():
		return stack
	case progress.FailedItself(a.cause):
		return called(failed) + ", of " + stack
	default:
		return called(failed)
	}
}

// describeRelease turns the problem of the revision that has stopped a release into that of the whole release.
func (x *cardSet) describeRelease(t *problem, r *object.Revision) {
	a := x.releaseOf(r)
	if a.cause != r || a.title() == "" {
		return
	}
	t.Title, t.Why = a.title()+" "+setbacks[a.phase()], "Cause: "+a.culprit()+".\n"+t.Why
	if len(a.revisions) > 1 {
		t.Why += "\nIts stacks: " + phrase.FirstNames(a.stacks(), 12) + "."
	}
}

// groupRollouts replaces the cards of the stacks of each release, and of their reverts, by one.
func (x *cardSet) groupRollouts() {
	shown := map[*object.Revision]bool{}
	for stack, r := range x.newest {
		if x.cards["rollout/"+stack] != nil {
			shown[x.sequenceOf(r)[0]] = true
		}
	}
	for first := range shown {
		if a := x.releaseOf(first); a.title() != "" {
			x.cards["rollout/"+first.Ref().String()] = x.mergeRollouts(a)
		}
	}
}

// mergeRollouts removes the cards of a release's stacks, and returns one that has their waves.
func (x *cardSet) mergeRollouts(a applied) rolloutCard {
	phase, spec := a.phase(), &a.cause.Spec
	out := rolloutCard{Title: a.title(), Phase: string(phase), Health: healthReady, Changed: x.describeRevision(a.cause), At: spec.Time.UnixMilli(),
		Ended: phase.Final(), Past: true, underWay: !phase.Final() && phase != object.RevisionPaused}
	for _, stack := range a.stacks() {
		c, ok := x.cards["rollout/"+stack].(rolloutCard)
		if !ok || x.sequenceOf(x.newest[stack])[0] != a.revisions[0] { // the stack has had a later change
			continue
		}
		delete(x.cards, "rollout/"+stack)
		out.Past, out.Share, out.Truth = out.Past && c.Past, max(out.Share, c.Share), strings.TrimSpace(out.Truth+" "+c.Truth)
		for _, w := range c.Waves {
			w.Title = strings.TrimSuffix(c.Title+", "+strings.ToLower(w.Title), ", ")
			out.Waves = append(out.Waves, w)
		}
	}
	out.Took = phrase.Duration(cmp.Or(a.cause.Status.Ended, x.Now).Sub(spec.Time).Truncate(time.Second))
	switch {
	case setbacks[phase] != "":
		out.Health, out.Truth = healthFailing, display.OneLine("Cause: "+a.culprit()+": "+a.cause.Status.Message)
	case !out.Ended:
		out.Health = healthStarting
	case spec.Cause == "destroy" && phase == object.RevisionHealthy:
		out.Phase, out.Health = "destroyed", healthStopping
	}
	if phase == object.RevisionReverted { // the finished waves of its reverts would look like a success
		out.Waves = nil
	}
	return out
}
