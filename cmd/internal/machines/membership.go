package machines

// The reasons for removals that the configuration does not ask for.
const (
	reasonLost       = "it is lost"
	reasonBlank      = "its disk is blank"
	reasonHalfJoined = "its join did not finish"
	reasonNoMember   = "it is not a member"
)

var ingressRole = Roles{Ingress: true}

// grow adds the missing roles to a running cluster.
func (p *planner) grow() {
	p.testPaths(p.Cluster.Founding["network-mode"])
	p.join()
}

// join adds the missing roles.
func (p *planner) join() {
	for _, m := range p.where(func(m *machine) bool { return m.reachable }) {
		missing := m.newRoles()
		if missing.Ingress && !missing.Node {
			p.add(m, Step{Kind: StepIngress, Roles: ingressRole})
			missing.Ingress = false
		}
		if missing.Any() {
			p.add(m, Step{Kind: StepJoin, Roles: missing, Version: p.Config.Version, Address: m.facts.Address, After: GateMember})
		}
	}
}

// hasDeadMaster reports whether a master is to be removed and already contributes nothing. Removing it before others
// join lowers the number of votes that a majority needs.
func (p *planner) hasDeadMaster(m *machine) bool {
	switch {
	case m.master == nil:
		return false
	case m.givenUp().Master:
		return true
	case !m.master.Voter:
		return m.reachable
	case !m.leaves(masterRole):
		return false
	case m.facts.Master.Running == "":
		return m.facts.Master.Failed // otherwise it is started, since the steps before its removal may need its vote
	case !m.master.Alive:
		return true
	}
	// A master with a problem still votes, but no gate would open while it is a member.
	others := p.where(func(o *machine) bool { return o != m && o.votes() })
	healthy := p.where(func(o *machine) bool { return o != m && o.votes() && masterProblem(o.master) == "" })
	return m.master.Problem != "" && len(healthy) > len(others)/2
}

// removeDead removes the members that are given up or already out of service, and what former members have left behind.
func (p *planner) removeDead() {
	for _, m := range p.machines {
		givenUp := m.givenUp()
		if p.hasDeadMaster(m) {
			p.add(m, m.removal(masterRole))
		}
		emptied := m.leaves(nodeRole) && m.node.Scheduling == Drained && m.node.Pods == 0 && len(m.volumes) == 0
		if givenUp.Node || emptied && m.facts.Node.Running == "" {
			p.add(m, m.removal(nodeRole))
		}
		for _, role := range serviceRoles {
			service := m.service(role)
			if (service.Configured || service.Joined) && !m.memberships().contains(role) {
				p.leave(m, Step{Roles: role, Reason: reasonNoMember})
			}
		}
	}
}

// leave adds a StepLeave. Its gate protects a master whose join has finished since the plan was made.
func (p *planner) leave(m *machine, s Step) {
	s.Kind, s.Before = StepLeave, GateRemoved
	if p.lacksCommands(m.facts.Installed) {
		s.Version = p.Config.Version
	}
	p.add(m, s)
}

// removal returns the step that removes a member without a drain.
func (m *machine) removal(role Roles) Step {
	s := Step{Kind: StepRemove, Roles: role}
	if role.Node {
		s.Volumes = m.volumes
	}
	switch {
	case m.lost:
		s.Reason = reasonLost
	case m.givenUp().contains(role):
		s.Reason, s.BootID = reasonBlank, m.facts.BootID
	case role.Master && !m.votes():
		s.Reason = reasonHalfJoined
	}
	return s
}

// withdrawIngresses takes the role ingress from the nodes that stay. The drain makes load balancers leave them first.
func (p *planner) withdrawIngresses() {
	for _, m := range p.inTurn(func(m *machine) bool { return m.Roles.Node && m.leaves(ingressRole) }) {
		s := Step{Kind: StepIngress, Impact: p.ingressImpact(m)}
		if s.Impact.Address && p.canDrain(m) {
			p.whileDrained(m, s)
		} else {
			p.add(m, s)
		}
	}
}

// retire removes the working members that the configuration no longer has.
func (p *planner) retire() {
	leaving := p.inTurn(func(m *machine) bool { return m.leaves(masterRole) || m.leaves(nodeRole) })
	if len(leaving) == 0 {
		return
	}
	nodes := p.where(func(m *machine) bool { return m.leaves(nodeRole) })
	p.prepareDisruption(nodes...)
	// Pods and volumes must not move to a node that is removed next.
	for _, m := range nodes {
		if len(nodes) > 1 && m.node.Scheduling == Schedulable {
			p.add(m, Step{Kind: StepCordon})
		}
	}
	for _, m := range leaving {
		if m.leaves(nodeRole) {
			p.retireNode(m)
		}
		if m.leaves(masterRole) {
			p.retireMaster(m)
		}
	}
}

func (p *planner) retireNode(m *machine) {
	impact := p.ingressImpact(m)
	drain := Step{Kind: StepDrain, Before: m.drainGate(), MoveVolumes: true, Volumes: m.volumes}
	drain.Impact.Ingress = impact.Ingress
	for _, v := range m.volumes {
		drain.Impact.setPause(Pause{Ref: v.Ref})
	}
	p.add(m, drain)
	p.add(m, Step{Kind: StepStop, Roles: nodeRole, Before: GateMasters, Impact: impact})
	p.add(m, Step{Kind: StepRemove, Roles: nodeRole})
	p.leave(m, Step{Roles: nodeRole, After: GateAll})
}

// retireMaster stops a master before its removal, because nodes keep watching a removed master of an older release.
// One of two masters has to vote for its own removal.
func (p *planner) retireMaster(m *machine) {
	if p.toleratesLoss() {
		p.add(m, Step{Kind: StepStop, Roles: masterRole, Before: GateAll})
		p.add(m, Step{Kind: StepRemove, Roles: masterRole, Before: GateLeader})
	} else {
		p.add(m, Step{Kind: StepRemove, Roles: masterRole, Before: GateAll})
	}
	p.leave(m, Step{Roles: masterRole, After: GateAll})
}
