package machines

import (
	"slices"
)

// Make returns the steps that make the machines match the configuration, or all reasons to refuse.
func Make(in Input) *Plan { return makePlan(in, nil) }

// planner makes one plan.
type planner struct {
	Input
	plan     *Plan
	machines []*machine
	formats  map[string]int // by version, as far as they are known
}

// makePlan is Make with the reboots that a saved plan has chosen.
func makePlan(in Input, reboots map[string]string) *Plan {
	p := &planner{Input: in, plan: &Plan{Version: in.Config.Version}, machines: combine(in)}
	p.formats = p.knownFormats()
	p.plan.ClusterID = p.clusterID()
	p.plan.Machines = len(p.where(func(m *machine) bool { return m.Roles.Any() }))

	p.checkMachines()
	switch {
	case p.recovers():
		p.recover()
	case in.Cluster != nil:
		p.checkMembers()
		p.prepareMark(reboots)
		if len(p.plan.Refusals) == 0 {
			p.change()
		}
	case len(p.machines) == 0:
		p.warn(nil, "The configuration has no machines", "Nothing is removed. If for_each reads the output of Terraform, check that it is not empty.")
	case p.plan.ClusterID == "":
		p.create()
	default:
		p.revive()
	}
	p.checkCommands()
	p.checkGuard()
	if len(p.plan.Refusals) > 0 {
		p.plan.Steps, p.plan.Deferred, p.plan.Partial = nil, nil, false
	}
	p.plan.Steps = append(p.installations(), p.plan.Steps...)
	return p.plan
}

// change plans for a cluster that has a leader. It repairs first, then adds, and removes last.
func (p *planner) change() {
	if m := p.movedServer(); m != nil {
		p.readdress(m)
		return
	}
	p.dropOldMarks()
	p.removeDead()
	p.guard()
	p.repair()
	p.uncordon(func(m *machine) bool { return !p.needsDrain(m) })

	// New members must not be newer than the masters, so they wait for an upgrade.
	if !p.mastersChangeVersion() {
		p.grow()
	}
	p.enableUpdates()
	harmless := len(p.plan.Steps)

	p.restart(masterRole)
	p.grow()
	p.restart(nodeRole)
	p.finishRecovery()
	p.reboot()
	p.awaitDNS()
	p.withdrawIngresses()
	p.retire()
	p.guard()
	p.uncordon(func(m *machine) bool { return m.node != nil })
	p.rebalance()
	p.unmark()

	if len(p.plan.Unreachable) > 0 {
		p.plan.Deferred = slices.Clone(p.plan.Steps[harmless:])
		p.plan.Steps = p.plan.Steps[:harmless]
	}
}

// add appends a step for a machine, after a snapshot if the step is the first to need one.
func (p *planner) add(m *machine, s Step) {
	s.Machine = m.Name
	if s.Roles.Ingress && !m.memberships().Ingress {
		s.Opens = m.facts.Opens
	}
	format := p.commonFormat()
	m.assume(s)
	if p.commonFormat() > format {
		s.RaisesFormat = true
	}

	restartsMaster := s.Kind == StepRestart && s.Roles.Master && s.Reason != reasonHung
	needsSnapshot := restartsMaster || s.RaisesFormat
	if needsSnapshot && p.Cluster != nil && !p.planned(StepSnapshot) {
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepSnapshot})
	}
	p.plan.Steps = append(p.plan.Steps, s)
}

func (p *planner) planned(kind Kind) bool {
	return slices.ContainsFunc(p.plan.Steps, func(s Step) bool { return s.Kind == kind })
}

// installations returns a step for each machine that lacks the program or packages that its other steps need.
func (p *planner) installations() (steps []Step) {
	for _, m := range p.machines {
		needsProgram := slices.ContainsFunc(p.plan.Steps, func(s Step) bool { return s.Machine == m.Name && s.Version != "" })
		needsIPTables := slices.ContainsFunc(p.plan.Steps, func(s Step) bool { return s.Machine == m.Name && s.Guard != nil })
		if !needsProgram && !needsIPTables {
			continue
		}
		s := Step{Kind: StepInstall, Machine: m.Name, Packages: m.facts.Packages}
		hasKeptIt := m.facts.Previous == p.Config.Version && !m.facts.Packaged
		if needsProgram && p.Facts[m.Name].Installed != p.Config.Version && !hasKeptIt {
			s.Version = p.Config.Version
		}
		if s.Version != "" || len(s.Packages) > 0 {
			steps = append(steps, s)
		}
	}
	return steps
}

// where returns the machines that match, by name.
func (p *planner) where(match func(*machine) bool) (found []*machine) {
	for _, m := range p.machines {
		if match(m) {
			found = append(found, m)
		}
	}
	return found
}

func (p *planner) some(match func(*machine) bool) bool { return slices.ContainsFunc(p.machines, match) }

// inTurn returns the machines that match in the order of disruption: one whose drain was interrupted comes first, and
// the leader last, so that there is only one election.
func (p *planner) inTurn(match func(*machine) bool) []*machine {
	rank := func(m *machine) int {
		switch {
		case m.midDrain():
			return 0
		case m.master != nil && m.master.Leader:
			return 2
		}
		return 1
	}
	found := p.where(match)
	slices.SortStableFunc(found, func(a, b *machine) int { return rank(a) - rank(b) })
	return found
}
