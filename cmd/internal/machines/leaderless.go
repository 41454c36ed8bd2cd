package machines

import (
	"slices"
	"strings"
)

// clusterID returns the cluster that the plan is about, or "" if nothing shows that one exists.
func (p *planner) clusterID() string {
	if p.Config.ClusterID != "" {
		return p.Config.ClusterID
	}
	if p.Cluster != nil {
		return p.Cluster.ID
	}
	for _, m := range p.machines {
		if m.facts.ClusterID != "" {
			return m.facts.ClusterID
		}
	}
	return ""
}

// create plans a new cluster. Each machine has to show that it knows of no other.
func (p *planner) create() {
	var founder *machine
	for _, m := range p.machines {
		interrupted := m.facts.Founder && m.facts.Master.Configured
		switch {
		case m.facts.Unreachable != "":
			p.refuse(m, "is unreachable", "%s\nA cluster is created only if all machines answer, because this one may already have one. Check its ssh attribute, or delete its block.", m.facts.Unreachable)
		case interrupted && m.Roles.Master && founder == nil:
			founder = m
		case m.facts.Master.Configured || m.facts.Node.Configured:
			p.refuse(m, "has begun to create or join a cluster", "Add blocks for the masters of that cluster. If there is none, run this on the machine: sudo berth cluster leave --local")
		case m.facts.HasData:
			p.refuseOldData(m)
		}
	}
	masters := p.where(func(m *machine) bool { return m.Roles.Master })
	if len(masters) == 0 {
		return // checkMachines has refused the plan
	}
	if len(p.Options.Replace)+len(p.Options.Lost) > 0 {
		p.refuse(nil, "There is no cluster for --replace or --lost", "%s To create a new, empty cluster, omit these flags.", recoverAdvice)
	}
	if founder == nil {
		founder = masters[0]
	}
	mode := p.foundingMode(founder)
	p.guard()
	p.testPaths(mode)
	p.add(founder, Step{Kind: StepCreate, Roles: founder.Roles, Version: p.Config.Version, BootID: founder.facts.BootID, Address: founder.facts.Address, NetworkMode: mode})
	p.join()
	p.enableUpdates()
}

const recoverAdvice = "If all servers are lost, apply with --recover and the location of the backup. If only a majority of the masters is lost permanently, run berth cluster recover on one machine, and then plan again."

// revive plans for a cluster without a leader. Its members are unknown, so the plan only starts stopped masters, and
// admits new addresses.
func (p *planner) revive() {
	if p.some(func(m *machine) bool { return m.facts.Master.Joined && m.facts.Guard != nil }) {
		p.guard()
	}
	stopped := p.where(func(m *machine) bool { return m.facts.Master.Joined && m.facts.Master.Running == "" })
	// A master that fails again ends the apply, so the others come first.
	for _, failed := range []bool{false, true} {
		for _, m := range stopped {
			if m.facts.Master.Failed == failed {
				p.start(m, masterRole, "")
			}
		}
	}
	const summary = "The masters have no leader"
	switch {
	case len(p.plan.Steps) > 0:
		p.plan.Partial = true
		p.plan.Steps[len(p.plan.Steps)-1].After = GateLeader
		p.warn(nil, summary, "%s\n%s", p.describeMasters(), recoverAdvice)
	case p.some(func(m *machine) bool { return len(m.facts.Problems) > 0 }):
	// These problems may be the only reason that no leader was found.
	case p.some(func(m *machine) bool { return !m.reachable || m.facts.Master.Joined }):
		p.refuse(nil, summary, "%s\nBring back a majority of the masters, and check that they reach each other. %s", p.describeMasters(), recoverAdvice)
	default:
		p.refuse(nil, "No machine is a master of the cluster "+p.plan.ClusterID,
			"If its masters run elsewhere, add blocks for them. %s To create a new, empty cluster on blank machines, delete the attribute cluster from the berth block.", recoverAdvice)
	}
}

// describeMasters returns a line for each machine that is or should be a master.
func (p *planner) describeMasters() string {
	var lines []string
	for _, m := range p.Config.Machines {
		facts, found := p.Facts[m.Name]
		switch {
		case !m.Roles.Master && !facts.Master.Joined:
		case !found || facts.Unreachable != "":
			lines = append(lines, m.Name+" is unreachable: "+facts.Unreachable)
		case !facts.Master.Joined:
			lines = append(lines, m.Name+" has no master's data.")
		case facts.Master.Running == "":
			lines = append(lines, m.Name+" has a master that is not running.")
		default:
			lines = append(lines, m.Name+" runs a master.")
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
