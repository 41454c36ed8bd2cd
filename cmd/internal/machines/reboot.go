package machines

import (
	"maps"
	"slices"
	"strings"
)

// chooseReboots adds the machines that the options name to those of a saved plan and an interrupted apply. A machine
// keeps the boot ID with which it was first chosen, so that repeating the command does not reboot it again.
func (p *planner) chooseReboots(saved, interrupted map[string]string) map[string]string {
	asked := func(word string) bool { return slices.Contains(p.Options.Reboot, word) }
	chosen := map[string]string{}
	maps.Copy(chosen, saved)
	if !asked(RebootNone) {
		maps.Copy(chosen, interrupted)
	}
	var done, unasked []string
	for _, m := range p.where(func(m *machine) bool { return m.reachable }) {
		requested := asked(RebootAll) || asked(m.Name) || asked(RebootNeeded) && m.facts.RebootNeeded
		stays := m.isMember() && m.Roles.Any() && !m.givenUp().Any()
		bootID, begun := chosen[m.Name]
		switch {
		case !stays:
			if asked(m.Name) {
				p.warn(m, "is not rebooted", "This plan joins or removes it. Only members that stay are rebooted.")
			}
		case requested && !begun:
			chosen[m.Name] = m.facts.BootID
		case requested && bootID != m.facts.BootID:
			done = append(done, m.Name)
		case !requested && bootID == m.facts.BootID && saved[m.Name] == "":
			unasked = append(unasked, m.Name)
		}
	}
	const summary = "This plan continues an interrupted apply"
	if len(done) > 0 {
		p.warn(nil, summary, "It does not reboot %s a second time.", strings.Join(done, ", "))
	}
	if len(unasked) > 0 {
		p.warn(nil, summary, "That apply had yet to reboot %s. To cancel this, pass --reboot none.", strings.Join(unasked, ", "))
	}
	return chosen
}

func (p *planner) awaitsReboot(m *machine) bool {
	bootID, chosen := p.plan.Mark.Reboots[m.Name]
	return chosen && m.reachable && m.Roles.Any() && bootID == m.facts.BootID
}

// rebalance follows reboots, which leave the last node empty.
func (p *planner) rebalance() {
	unfinished := p.some(func(m *machine) bool { return m.marked })
	emptied := p.some(func(m *machine) bool { return p.plan.Mark.Reboots[m.Name] != "" && m.acceptsPods() && p.canDrain(m) })
	if unfinished && emptied && len(p.Cluster.Workloads) > 0 {
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepRebalance, Before: GateAll})
	}
}

func (p *planner) reboot() {
	for _, m := range p.inTurn(p.awaitsReboot) {
		s := Step{Kind: StepReboot, BootID: m.facts.BootID, Roles: m.memberships(), Impact: p.ingressImpact(m)}
		s.Impact.API = m.votes() && !p.toleratesLoss()
		if p.canDrain(m) {
			// A master may have failed during the drain.
			s.Before, s.After = GateMasters, GateMember
			p.whileDrained(m, s)
			continue
		}
		p.prepareDisruption()
		s.Before, s.After = GateAll, GateAll
		s.Impact.AllPods = m.node != nil && len(p.Cluster.Workloads) > 0
		p.add(m, s)
	}
}
