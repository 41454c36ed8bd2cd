package dashboard

import (
	"cmp"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// groupRollouts replaces the cards of the stacks of each release, and of their reverts, by one.
func (x *cardSet) groupRollouts() {
	shown := map[*object.Revision]bool{}
	for stack, r := range x.Newest {
		if x.cards["rollout/"+stack] != nil {
			shown[x.SequenceOf(r)[0]] = true
		}
	}
	for first := range shown {
		if a := x.ReleaseOf(first); a.Title() != "" {
			x.cards["rollout/"+first.Ref().String()] = x.mergeRollouts(a)
		}
	}
}

// mergeRollouts removes the cards of a release's stacks, and returns one that has their waves.
func (x *cardSet) mergeRollouts(a survey.Applied) rolloutCard {
	phase, spec := a.Phase(), &a.Cause.Spec
	out := rolloutCard{Title: a.Title(), Phase: string(phase), Health: healthReady, Changed: x.DescribeRevision(a.Cause), At: spec.Time.UnixMilli(),
		Ended: phase.Final(), Past: true, underWay: !phase.Final() && phase != object.RevisionPaused}
	for _, stack := range a.Stacks() {
		c, ok := x.cards["rollout/"+stack].(rolloutCard)
		if !ok || x.SequenceOf(x.Newest[stack])[0] != a.Revisions[0] { // the stack has had a later change
			continue
		}
		delete(x.cards, "rollout/"+stack)
		out.Past, out.Share, out.Truth = out.Past && c.Past, max(out.Share, c.Share), strings.TrimSpace(out.Truth+" "+c.Truth)
		for _, w := range c.Waves {
			w.Title = strings.TrimSuffix(c.Title+", "+strings.ToLower(w.Title), ", ")
			out.Waves = append(out.Waves, w)
		}
	}
	out.Took = phrase.Duration(cmp.Or(a.Cause.Status.Ended, x.Now).Sub(spec.Time).Truncate(time.Second))
	switch {
	case survey.Setbacks[phase] != "":
		out.Health, out.Truth = healthFailing, display.OneLine("Cause: "+a.Culprit()+": "+a.Cause.Status.Message)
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
