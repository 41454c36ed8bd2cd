package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// harm adds the services that have no ready pod because of a workload.
func (x *finder) harm(t *Problem, of object.Ref) {
	var dark []string
	for _, s := range x.Unserved()[of] {
		dark = append(dark, s.Name)
	}
	switch slices.Sort(dark); len(dark) {
	case 0:
		return
	case 1:
		t.Harm = "Service " + dark[0] + " has no ready pod."
	default:
		t.Harm = "Services " + phrase.Names(dark) + " have no ready pod."
	}
	t.Rank = rankOutage
}

// services adds the problems of services without ready pods, unless the problem of a workload
// explains them.
func (x *finder) services() {
	silent := map[*object.Service][]string{}
	withoutPrimary := map[*object.Service][]object.Ref{}
	explained := map[*object.Service]bool{}
	for of, list := range x.Unserved() {
		wrong := x.has(of)
		stack, rolling := "", false
		if o := x.ByRef[of]; o != nil {
			stack = o.Head().Stack
			if w, ok := o.(object.Workload); ok && of.Kind.Rolls() {
				r, _ := w.Rollout()
				rolling = r.Status.Phase != object.RolloutStable
			}
		}
		for _, s := range list {
			if s.Spec.Role == object.ServiceRolePrimary {
				withoutPrimary[s] = append(withoutPrimary[s], of)
				continue
			}
			// The pods of a first version may still start, and a rollout with a card is the cause.
			starting := slices.ContainsFunc(x.Pods[of], x.mayBecomeReady)
			inRollout := rolling || x.rolls(stack, of) || x.isCovered(stack, of)
			if starting || wrong || inRollout {
				explained[s] = true
			}
			silent[s] = append(silent[s], of.Address())
		}
	}
	for s, workloads := range withoutPrimary {
		x.missingPrimary(s, workloads)
	}
	for s, of := range silent {
		if explained[s] {
			continue
		}
		slices.Sort(of)
		x.add(s.Ref().String(), Problem{Health: Failing, Rank: rankOutage, Title: fmt.Sprintf("%s has no ready pod", survey.Called(s.Ref())), Why: "It selects " + cmp.Or(string(s.Spec.Role), "pod") + "s of " + strings.Join(of, ", ") + ".",
			Look: x.command("describe %s", s.Ref()), sort: "services have no ready pod", subject: survey.Called(s.Ref()), cause: x.outageIn(s.Namespace)})
	}
}
