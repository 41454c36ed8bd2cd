package machines

import (
	"maps"
	"slices"
)

// prepareMark sets the plan's mark, which continues the newest one on a member.
func (p *planner) prepareMark(savedReboots map[string]string) {
	var last Mark
	for _, m := range p.where((*machine).isMember) {
		if mark := m.facts.Mark; mark != nil && mark.Serial > last.Serial {
			last = *mark
		}
	}
	if p.Options.AllowDegraded {
		last.Baseline = Baseline{}
	}
	p.plan.Mark = Mark{
		Serial:   last.Serial + 1,
		Reboots:  p.chooseReboots(savedReboots, last.Reboots),
		Baseline: p.baseline(last.Baseline),
	}
	drained := p.where((*machine).midDrain)
	if len(drained) > 0 || len(last.Baseline.regressions(p.Cluster)) > 0 {
		p.plan.announced = maps.Clone(last.Pauses)
	}
	for _, m := range drained {
		delete(p.plan.announced, m.Name) // its own forecast is accurate
	}
}

// dropOldMarks deletes the marks of machines that are about to join, since those may be from an apply that has ended.
func (p *planner) dropOldMarks() {
	joining := p.where(func(m *machine) bool { return m.marked && !m.isMember() && m.Roles.Any() })
	for _, m := range joining {
		m.marked, m.restore = false, ""
	}
	if len(joining) > 0 {
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepUnmark, Machines: names(joining)})
	}
}

// prepareDisruption marks the machines, and uncordons the nodes that an interrupted apply has left, except those given.
func (p *planner) prepareDisruption(keep ...*machine) {
	if !p.planned(StepMark) {
		marked := p.where(func(m *machine) bool { return m.reachable && (m.isMember() || m.Roles.Any()) })
		for _, m := range marked {
			m.marked = true
		}
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepMark, Machines: names(marked)})
	}
	p.uncordon(func(m *machine) bool { return !slices.Contains(keep, m) })
}

// unmark ends the apply. The baseline is forgotten only when the cluster has returned to it.
// Members lose their marks last, because only theirs count if the apply is interrupted.
func (p *planner) unmark() {
	former := p.where(func(m *machine) bool { return m.marked && !m.isMember() })
	members := p.where(func(m *machine) bool { return m.marked && m.isMember() })
	for _, marked := range [][]*machine{former, members} {
		if len(marked) > 0 {
			p.plan.Steps = append(p.plan.Steps, Step{Kind: StepUnmark, Machines: names(marked), Before: GateAll})
		}
	}
}
