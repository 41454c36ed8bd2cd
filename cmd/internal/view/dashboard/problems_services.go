package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// unserved returns the services without ready pods, by the workloads that they select.
func (x *cardSet) unserved() map[object.Ref][]*object.Service {
	if x.dark != nil {
		return x.dark
	}
	x.dark = map[object.Ref][]*object.Service{}
	for _, o := range x.Objects {
		s, ok := o.(*object.Service)
		if !ok || len(s.Spec.Selector) == 0 || s.Spec.Preview {
			continue
		}
		e, ok := x.objects[object.Ref{Kind: object.KindEndpoints, Namespace: s.Namespace, Name: s.Name}].(*object.Endpoints)
		if !ok || len(e.Spec.Ready) > 0 {
			continue
		}
		for of, pods := range x.pods {
			if of.Namespace == s.Namespace && selects(s, pods) {
				x.dark[of] = append(x.dark[of], s)
			}
		}
	}
	return x.dark
}

// harm adds the services that have no ready pod because of a workload.
func (x *cardSet) harm(t *problem, of object.Ref) {
	var dark []string
	for _, s := range x.unserved()[of] {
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
func (x *cardSet) services() {
	silent := map[*object.Service][]string{}
	withoutPrimary := map[*object.Service][]object.Ref{}
	explained := map[*object.Service]bool{}
	for of, list := range x.unserved() {
		_, wrong := x.cards["problem/"+of.String()]
		stack, rolling := "", false
		if o := x.objects[of]; o != nil {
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
			if slices.ContainsFunc(x.pods[of], x.mayBecomeReady) || wrong || x.isCovered(stack, of) || x.rolls(stack, of) || rolling {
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
		x.problem(s.Ref().String(), problem{Health: healthFailing, Rank: rankOutage, Title: fmt.Sprintf("%s has no ready pod", called(s.Ref())), Why: "It selects " + cmp.Or(string(s.Spec.Role), "pod") + "s of " + strings.Join(of, ", ") + ".",
			Look: x.command("describe %s", s.Ref()), sort: "services have no ready pod", subject: called(s.Ref())})
	}
}

// selects reports whether a service selects a pod of a workload that is not stopping. It checks one
// pod of each set, since those have the same labels.
func selects(s *object.Service, pods []*object.Pod) bool {
	var seen object.Ref
	return slices.ContainsFunc(pods, func(p *object.Pod) bool {
		if p.Spec.Stop || p.ForCheck() || p.Owner == seen && !seen.IsZero() {
			return false
		}
		seen = p.Owner
		return object.HasLabels(p.Labels, s.Spec.Selector)
	})
}
