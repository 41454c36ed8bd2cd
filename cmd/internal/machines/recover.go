package machines

import "slices"

// Recovery says how far a recovery has come on the machine that has read the backup.
type Recovery string

// The stages of a recovery. Other machines, and those of a finished recovery, have the empty one.
const (
	RecoveredData   Recovery = "data"   // its master has not answered yet
	RecoveredMaster Recovery = "master" // other members and volumes may be missing
)

// recovers reports whether the plan has to turn a backup into the first master.
func (p *planner) recovers() bool {
	return p.Options.Recover != "" && !p.some(func(m *machine) bool { return m.facts.Recovery == RecoveredMaster })
}

// recover plans the former cluster on blank machines. It is never a way to overwrite a member.
func (p *planner) recover() {
	begun := p.where(func(m *machine) bool { return m.facts.Recovery == RecoveredData })
	if p.Cluster != nil && len(begun) == 0 {
		p.refuse(nil, "The cluster is running, so it cannot be recovered", "Omit --recover. To replace single machines, use --replace or --lost. To return a volume to its backup, use berth volume restore.")
		return
	}
	for _, m := range p.where(func(m *machine) bool { return m.Roles.Any() }) {
		isBlank := !m.facts.Master.Configured && !m.facts.Node.Configured && !m.facts.HasData
		switch {
		case m.facts.Unreachable != "":
			p.refuse(m, "is unreachable", "%s\nA cluster is recovered only if all machines answer. Point its ssh attribute at a new server, or delete its block.", m.facts.Unreachable)
		case !isBlank && m.facts.Recovery != RecoveredData:
			p.refuse(m, "is not blank", "Its data may be newer than the backup. To keep that, run berth cluster recover on one machine, as the recovery guide describes. To give it up, reinstall the server.")
		}
	}
	masters := slices.Concat(begun, p.where(func(m *machine) bool { return m.Roles.Master }))
	if len(masters) == 0 {
		return // checkMachines has refused the plan
	}
	first := masters[0]
	p.guard()
	p.testPaths(p.Config.Founding["network-mode"])
	p.add(first, Step{Kind: StepRecover, Roles: masterRole, Version: p.Config.Version, BootID: first.facts.BootID, Address: first.facts.Address, Store: p.Options.Recover})
	p.join()
	p.enableUpdates()
	p.finishRecovery()
}

// finishRecovery also belongs to plans without --recover, which continue an interrupted one.
func (p *planner) finishRecovery() {
	for _, m := range p.where(func(m *machine) bool { return m.facts.Recovery == RecoveredMaster }) {
		p.add(m, Step{Kind: StepFinishRecovery})
	}
}
