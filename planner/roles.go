package planner

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

func hasPrimaryProbe(w object.Workload) bool { return w.Template().PrimaryProbe() != nil }

// checkRole warns of a service with a role unless it selects exactly one set whose members report theirs.
func (c *check) checkRole(s *object.Service, selected []object.Workload) {
	if s.Spec.Role == "" {
		return
	}
	sets := 0
	for _, w := range selected {
		if hasPrimaryProbe(w) {
			sets++
		}
	}
	switch {
	case sets == 0:
		c.warn(s.Ref(), "role", "No primary probe", "None of the pods that the service selects has a primary probe, so it cannot find the %s. Add a primary block to a container of the stateful set, or remove role.", s.Spec.Role)
	case sets > 1 && s.Spec.Role == object.ServiceRolePrimary:
		c.warn(s.Ref(), "selector", "Selects several primaries", "The service selects %d stateful sets, and leads only to the pod that became primary last. Use a selector that matches one set.", sets)
	}
}

// findLostRoles finds the services with a role that keep pods, but none with a primary probe, after the change of a workload.
func (x *references) findLostRoles(before object.Object) {
	set, ok := before.(*object.StatefulSet)
	if !ok || !hasPrimaryProbe(set) {
		return
	}
	labels := controller.PodLabels(set)
	for s := range x.before.ServicesFor(set.Namespace, labels) {
		_, changed := x.after.Changed[s.Ref()]
		if changed || s.Spec.Role == "" || !object.HasLabels(labels, s.Spec.Selector) {
			continue
		}
		if left := x.selected(s.Namespace, s.Spec.Selector); len(left) > 0 && !slices.ContainsFunc(left, hasPrimaryProbe) {
			x.add(s, set.Ref(), "no longer provides the primary probe that the service's role needs")
		}
	}
}

// announceSwitchovers names the services and routes that pause while a primary hands over its role. No plan knows where
// the role goes, so it also names the members that a drain would then restart.
func (m *Planner) announceSwitchovers(p *object.Plan) {
	var list []string
	for _, gap := range p.Forecast.Gaps {
		if gap.Switchover && m.reads(gap.Ref) {
			list = append(list, gap.String())
		}
	}
	for set, node := range drainedReplicas(m.State, p) {
		if m.reads(set) {
			list = append(list, fmt.Sprintf("if a member of %s on %s becomes the primary, the drain may restart it to hand over the role", set, node))
		}
	}
	if len(list) > 0 {
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Switchover", Detail: firstOf(slices.Compact(list), "; ") + "."})
	}
}

// warnOfShrinking shows the outages for which the masters would refuse a scale-down.
func (m *Planner) warnOfShrinking(p *object.Plan) {
	for _, why := range m.State.ShrinkOutages(p) {
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: plan.SummaryShrinkOutage,
			Detail: "Writes may stop until a person intervenes, because " + why + ". To accept that, pass --allow-outage."})
	}
}

// drainedReplicas yields the set and the node of each replica that stays on a drained node, if a plan drains that node
// or restarts the set.
func drainedReplicas(v *state.Snapshot, p *object.Plan) iter.Seq2[object.Ref, string] {
	sets, stays := map[object.Ref]*object.StatefulSet{}, map[object.Ref]bool{} // the sets after the plan, by their present names
	add := func(r object.Ref) {
		if r.Kind == object.KindStatefulSet {
			sets[r], _ = state.Find[*object.StatefulSet](v, r)
		}
	}
	for _, x := range p.Forecast.Stays {
		add(x.Workload)
		stays[x.Pod] = true
	}
	for _, x := range p.Forecast.Lowest {
		add(x.Workload)
	}
	for set, c := range writtenBy[*object.StatefulSet](p) {
		if _, restarts := sets[c.Ref]; restarts {
			sets[cmp.Or(c.From, c.Ref)] = set
		}
	}
	return func(yield func(object.Ref, string) bool) {
		for _, name := range slices.SortedFunc(maps.Keys(sets), object.Ref.Compare) {
			set := sets[name]
			if set == nil || !hasPrimaryProbe(set) {
				continue
			}
			for pod := range v.PodsOf(name) {
				drained := stays[pod.Ref()] || pod.Tied() && v.IsDrained(pod.Spec.Node)
				if drained && !pod.IsPrimary() && !yield(set.Ref(), pod.Spec.Node) {
					return
				}
			}
		}
	}
}

// handoversOf counts the primaries that drains restart in a forecast, by set.
func handoversOf(f *object.Forecast) map[object.Ref]int {
	restarts := map[object.Ref]int{}
	for i := range f.Steps {
		if s := &f.Steps[i]; s.Op == object.StepStop && s.Note == object.StopHandover {
			restarts[s.Workload]++
		}
	}
	return restarts
}

// withoutAnnouncedHandovers returns the current forecast of a drain without the restarts of members that have become
// primaries since it was planned. announceSwitchovers has shown them.
func withoutAnnouncedHandovers(planned, now *object.Forecast) *object.Forecast {
	rest, shown := *now, handoversOf(planned)
	for set, restarts := range handoversOf(now) {
		stays := slices.ContainsFunc(planned.Stays, func(x object.Placement) bool { return x.Workload == set })
		if !stays || shown[set] > 0 {
			continue
		}
		rest.Stop -= restarts
		rest.Lowest = slices.DeleteFunc(slices.Clone(rest.Lowest), func(a object.Availability) bool {
			return a.Workload == set && a.Ready >= a.Want-1
		})
	}
	return &rest
}
