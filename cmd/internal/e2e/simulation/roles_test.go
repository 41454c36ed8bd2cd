package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// These invariants compare what Berth does with the true roles, which election_test.go keeps.

// followRoles checks the events of one entry.
func (w *world) followRoles(events []state.Event) {
	for i := range events {
		switch x := events[i].After.(type) {
		case *object.Endpoints:
			s, ok := state.Find[*object.Service](w.leader.seen, x.Owner)
			if ok && s.Spec.Role == object.ServiceRolePrimary && !changesRole(s) && len(x.Spec.Ready) > 1 {
				w.require("a primary service has at most one pod", fmt.Errorf("%s has %+v", x.Ref(), x.Spec.Ready))
			}
		case *object.Event:
			if x.Spec.Reason == "start_order" {
				w.counts["start order given up"]++
			}
		case *object.Node:
			maps.DeleteFunc(w.handovers, func(h handover, _ bool) bool { return h.node == x.Name && !x.Spec.Drain })
		case *object.StatefulSet:
			if events[i].Before == nil || x.Spec.Pod.PrimaryProbe() == nil {
				w.resetHandovers(x)
			}
		case *object.Pod:
			if was, ok := events[i].Before.(*object.Pod); ok && w.programs[was.Owner] != nil && was.Owner != x.Owner {
				w.renameProgram(was.Owner, x.Owner)
			} else if ok && !was.Spec.Stop && x.Spec.Stop {
				w.noteHandover(x)
				w.noteRemovedPrimary(x)
			}
		}
	}
}

// handover is the restart of a set's primary for the drain of a node.
type handover struct {
	set  object.Ref
	node string
}

// resetHandovers begins to count again for a set that is new or loses its probe. A renamed set brings its own along.
func (w *world) resetHandovers(set *object.StatefulSet) {
	for _, node := range nodeNames {
		w.handovers[handover{set.Ref(), node}] = set.Status.HandoverFrom(node) != nil
	}
}

// noteHandover checks the stop of a pod. Any stop of a primary on a drained node gives its program the chance to move the role.
func (w *world) noteHandover(p *object.Pod) {
	h := handover{p.Owner, p.Spec.Node}
	if p.Spec.StopWhy != object.StopHandover {
		w.handovers[h] = w.handovers[h] || p.Status.Primary && w.state().IsDrained(h.node)
		return
	}
	if w.handovers[h] {
		w.require("a drain restarts a primary only once", fmt.Errorf("%s is restarted again on %s", p.Ref(), h.node))
	}
	w.handovers[h] = true
	w.counts["handover"]++
	if x := w.watch; x != nil && strings.Contains(warningOf(x.plan, "Switchover"), fmt.Sprintf("%s on %s becomes", h.set, h.node)) {
		x.disturbed = true // by the choice of the program, as the plan has warned
	}
}

// noteRemovedPrimary treats the stop of a primary like a switchover during the release, if its plan has warned that
// the role may move to a member that it removes.
func (w *world) noteRemovedPrimary(p *object.Pod) {
	warned := func(plan *object.Plan) bool {
		return strings.Contains(warningOf(plan, "Switchover"), fmt.Sprintf("if %s becomes the primary before it is removed", p.Ref()))
	}
	if r := w.release; r != nil && p.IsPrimary() && slices.ContainsFunc(r.plans, warned) {
		r.disturbed = true
	}
}

// changesRole reports whether a release is giving a service its role, or taking it away.
func changesRole(s *object.Service) bool {
	return slices.ContainsFunc(s.Status.Versions, func(x object.ServiceVersion) bool { return x.Role != s.Spec.Role })
}

// isHeard reports whether the masters know what a member does.
func (w *world) isHeard(x *process) bool {
	v := w.state()
	p, ok := state.Find[*object.Pod](v, x.pod)
	reports := !x.on.isSilent() && !x.on.lags(w.now) && !v.Resync(x.on.name).Undecided()
	return ok && p.Created == x.created && !p.Terminal() && p.Status.Outcome == "" && x.probed && reports
}

// hasUnknownPrimary reports whether a member was promoted while its agent was down. The masters cannot distinguish
// that from a probe that never passes.
func (w *world) hasUnknownPrimary() bool {
	for _, g := range w.programs {
		if g.primary == nil || !g.primary.on.onlyAgentDown {
			continue
		}
		if p, ok := state.Find[*object.Pod](w.state(), g.primary.pod); !ok || p.Status.PrimaryIndex == 0 {
			return true
		}
	}
	return false
}

// servicesFollowRoles holds whenever the leader is idle, so a service may not lag behind a report at all.
func (w *world) servicesFollowRoles() error {
	v := w.state()
	for _, set := range sorted(w.programs) {
		primary := w.programs[set].primary
		if primary == nil || !w.isHeard(primary) {
			continue
		}
		for _, x := range w.candidates(set) {
			if !w.isHeard(x) {
				continue
			}
			p, _ := state.Find[*object.Pod](v, x.pod)
			for _, s := range servicesWithRoles(v, p) {
				want := x == primary
				if s.Spec.Role == object.ServiceRoleReplica {
					want = !x.claims(w.now)
				}
				e, ok := state.Find[*object.Endpoints](v, object.Ref{Kind: object.KindEndpoints, Namespace: s.Namespace, Name: s.Name})
				if has := ok && e.Spec.Serves(p.Name, p.Status.Address); has != want {
					return fmt.Errorf("the primary is %s, and %s (%s) leads to %s: %t", primary.pod, s.Ref(), s.Spec.Role, p.Name, has)
				}
			}
		}
	}
	return nil
}

// servicesWithRoles returns the services with a role that select a pod, and no pod of another owner.
func servicesWithRoles(v *state.Snapshot, p *object.Pod) (list []*object.Service) {
	isForeign := func(other *object.Pod) bool { return other.Owner != p.Owner }
	for s := range v.ServicesFor(p.Namespace, p.Labels) {
		selects := s.Spec.Role != "" && object.HasLabels(p.Labels, s.Spec.Selector)
		if selects && !slices.ContainsFunc(slices.Collect(v.PodsWith(s.Namespace, s.Spec.Selector)), isForeign) {
			list = append(list, s)
		}
	}
	return list
}

// drainedNodesHoldNoPrimary holds at rest for each complete set that can spare a member and has one on another node,
// unless the program has put the role back after a handover.
func (w *world) drainedNodesHoldNoPrimary() error {
	v := w.state()
	for _, ref := range sorted(w.programs) {
		g := w.programs[ref]
		set, ok := state.Find[*object.StatefulSet](v, ref)
		if !ok || g.primary == nil || !v.IsDrained(g.primary.on.name) || w.handovers[handover{ref, g.primary.on.name}] {
			continue
		}
		members := slices.DeleteFunc(w.candidates(ref), func(x *process) bool { return !w.isHeard(x) })
		canSpare := len(members) == set.Replicas() && leastOf(set) < len(members)
		hasSuccessor := slices.ContainsFunc(members, func(x *process) bool { return !v.IsDrained(x.on.name) })
		if canSpare && hasSuccessor {
			return fmt.Errorf("%s is still the primary on %s", g.primary.pod, g.primary.on.name)
		}
	}
	return nil
}

// electionCounts returns the number of elections so far of each set whose probe shows a primary.
func (w *world) electionCounts() map[object.Ref]int {
	out := map[object.Ref]int{}
	for set, g := range w.programs {
		if g.primary != nil && w.isHeard(g.primary) {
			out[set] = g.elections
		}
	}
	return out
}

// checkSwitchovers checks a successful, undisturbed apply. Sets that shrink may lose their primary before their update.
func (w *world) checkSwitchovers(x *watch, fresh bool) {
	for _, former := range sorted(x.elections) {
		ref := x.current(former)
		was, _ := state.Find[*object.StatefulSet](x.before, former)
		is, _ := state.Find[*object.StatefulSet](w.state(), ref)
		if !rollsWithRoles(was) || !rollsWithRoles(is) || is.Replicas() < was.Replicas() || x.troubled[ref] {
			continue
		}
		g := w.programs[ref]
		n := g.elections - x.elections[former]
		onDrainedNode := slices.ContainsFunc(w.candidates(ref), func(p *process) bool { return w.state().IsDrained(p.on.name) })
		if len(x.plan.Forecast.Moves) == 0 && x.stopped[ref] == was.Replicas() && !onDrainedNode {
			w.counts["update with a switchover"]++
			if n != 1 {
				w.require("an update switches over exactly once", fmt.Errorf("%s has elected %d primaries", ref, n))
			}
		}
		if fresh && g.primary != nil && x.lowest[ref] > 0 {
			w.require("a plan shows the switchovers that happen", showsSwitchover(x, w.state(), g.primary.row, n > 0))
		}
	}
}

func rollsWithRoles(set *object.StatefulSet) bool {
	return set != nil && set.Spec.Pod.PrimaryProbe() != nil && set.Replicas() > 1 && set.Spec.Update.Strategy != "recreate"
}

// showsSwitchover checks the gaps of a plan for the services that lead to a primary before and after it.
func showsSwitchover(x *watch, after *state.Snapshot, primary *object.Pod, happened bool) error {
	for _, s := range servicesWithRoles(after, primary) {
		was, ok := state.Find[*object.Service](x.before, s.Ref())
		if !ok || was.Spec.Role != object.ServiceRolePrimary || s.Spec.Role != was.Spec.Role || s.Spec.Selector["app"] != was.Spec.Selector["app"] {
			continue
		}
		gaps := slices.DeleteFunc(slices.Clone(x.plan.Forecast.Gaps), func(g object.Gap) bool { return g.Ref != s.Ref() || g.Route != "" })
		if shown := len(gaps) > 0; shown != happened || shown && !gaps[0].Switchover {
			return fmt.Errorf("%s has switched over: %t, and the plan showed %v", s.Ref(), happened, gaps)
		}
	}
	return nil
}

var primaryProbes = []string{
	"primary {\ntakeover = \"10s\"\nhttp { port = 80 }\n}",
	"primary {\nexec { command = [\"is-primary\"] }\n}",
}

// primaryProbeOf gives every other stateful set a primary probe.
func primaryProbeOf(b *block) string {
	if b == nil || !b.is(object.KindStatefulSet) || b.id%2 != 0 {
		return ""
	}
	return primaryProbes[b.id&2>>1]
}

// roleOf gives a service a role if it selects a set with a primary probe.
func (r *renderer) roleOf(service *block, selected string) string {
	set, _ := r.project.find(r.config, func(b *block) bool { return app(b.id) == selected })
	switch text := service.features["service type"]; {
	case primaryProbeOf(set) == "", strings.HasPrefix(text, "preview"):
		return ""
	case service.id%3 == 0, strings.HasPrefix(text, "share"):
		return `role = "replica"`
	}
	return `role = "primary"`
}
