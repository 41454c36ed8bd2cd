package machines

import "github.com/berthdev/berth/cluster/object"

// repair starts stopped services, and gives those that do not work their new flags or version. No gate precedes these
// steps, because they may be what the gates are waiting for.
func (p *planner) repair() {
	for _, role := range serviceRoles {
		for _, m := range p.where(func(m *machine) bool { return m.reachable && m.memberships().contains(role) }) {
			switch {
			case m.service(role).Running == "":
				p.start(m, role, GateMember)
			case !p.outdated(m, role):
				p.restartIfHung(m, role)
			case role.Master && !m.master.Alive:
				s := p.restartStep(m, role)
				s.After = GateMember
				p.add(m, s)
			case role.Node && m.node.Condition != object.NodeReady && !p.overtakesMasters(m):
				p.add(m, p.restartStep(m, role))
			}
		}
	}
}

const reasonHung = "it does not answer"

// restartIfHung restarts a silent service of a machine that is to be rebooted. The gate and the drain before the reboot
// would otherwise wait for that very service.
func (p *planner) restartIfHung(m *machine, role Roles) {
	if p.awaitsReboot(m) && !m.responds(role) {
		p.add(m, Step{Kind: StepRestart, Roles: role, Reason: reasonHung, After: GateMember})
	}
}

// overtakesMasters reports whether the configured version would upgrade an agent before the masters.
func (p *planner) overtakesMasters(m *machine) bool {
	return older(m.facts.Installed, p.Config.Version) && p.mastersChangeVersion()
}

// start starts a service with the installed program, so that upgrades keep their order, unless that program fails.
func (p *planner) start(m *machine, role Roles, after Gate) {
	s := m.serviceStep(StepStart, role)
	s.After = after
	installed, desired := m.facts.Installed, p.Config.Version
	unusable := installed == "" || m.service(role).Failed
	sameFormat := p.formats[desired] > 0 && p.formats[desired] == p.formats[installed]
	// With a leader, checkVersion has accepted the version.
	readsData := p.Cluster != nil || sameFormat || !older(desired, installed)
	if unusable && readsData && installed != desired {
		s.FromVersion, s.Version = installed, desired
		s.RaisesFormat = p.Cluster == nil && !sameFormat
	} else if p.lacksCommands(installed) {
		s.Flags, s.FromFlags = nil, nil // they follow with the upgrade
	}
	p.add(m, s)
}

// outdated reports whether a member's service has to restart.
func (p *planner) outdated(m *machine, role Roles) bool {
	if !m.reachable || !m.memberships().contains(role) {
		return false
	}
	service := m.service(role)
	otherVersion := service.Running != p.Config.Version
	if m.leaves(role) {
		return role.Master && otherVersion // it may lead while newer members join
	}
	otherProgram := m.facts.Installed != p.Config.Version
	return otherVersion || otherProgram || service.Stale || m.newFlags(role) != nil
}

// restart restarts the outdated services of a role, one at a time.
func (p *planner) restart(role Roles) {
	for _, m := range p.inTurn(func(m *machine) bool { return p.outdated(m, role) }) {
		p.prepareDisruption()
		s := p.restartStep(m, role)
		s.Before, s.After = GateAll, GateAll
		s.Impact.API = role.Master && !p.toleratesLoss()
		p.add(m, s)
	}
}

func (p *planner) restartStep(m *machine, role Roles) Step {
	s := m.serviceStep(StepRestart, role)
	s.Version = p.Config.Version
	running := m.service(role).Running
	switch {
	case running != s.Version:
		s.FromVersion = running
	case s.Flags != nil:
	case m.service(role).Stale:
		s.Reason = "its flags have changed since it started"
	default:
		s.Reason = "another version is installed"
	}
	format := p.formats[running]
	s.Impact.Sockets = role.Node && format > 0 && format < handoverFormat
	return s
}

func (m *machine) serviceStep(kind Kind, role Roles) Step {
	s := Step{Kind: kind, Roles: role, Flags: m.newFlags(role)}
	if s.Flags != nil {
		s.FromFlags = m.service(role).Flags
	}
	return s
}

// toleratesLoss reports whether the masters keep their majority while one is down, given that a gate found all alive.
func (p *planner) toleratesLoss() bool { return len(p.where((*machine).votes)) >= 3 }
