package machines

import "slices"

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
	cordoned := p.some(func(m *machine) bool { return m.node != nil && m.restore != "" })
	if cordoned || len(last.Baseline.regressions(p.Cluster)) > 0 {
		p.plan.announced = last.Pauses
	}
}

// dropOldMarks deletes the marks of machines that are about to join, since those may be from an apply that has ended.
func (p *planner) dropOldMarks() {
	joining := p.where(func(m *machine) bool { return m.facts.Mark != nil && !m.isMember() && m.Roles.Any() })
	for _, m := range joining {
		m.facts.Mark, m.restore = nil, ""
	}
	if len(joining) > 0 {
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepUnmark, Machines: names(joining)})
	}
}

// prepareDisruption marks the machines, and uncordons the nodes that an interrupted apply has left, except those given.
func (p *planner) prepareDisruption(keep ...*machine) {
	if !p.planned(StepMark) {
		marked := p.where(func(m *machine) bool { return m.reachable && (m.isMember() || m.Roles.Any()) })
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepMark, Machines: names(marked)})
	}
	p.uncordon(func(m *machine) bool { return !slices.Contains(keep, m) })
}

// unmark ends the apply. The baseline is forgotten only when the cluster has returned to it.
func (p *planner) unmark() {
	marked := names(p.where(func(m *machine) bool { return m.facts.Mark != nil }))
	for _, s := range p.plan.Steps {
		if s.Kind == StepMark {
			marked = append(marked, s.Machines...)
		}
	}
	slices.Sort(marked)
	if len(marked) > 0 {
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepUnmark, Machines: slices.Compact(marked), Before: GateAll})
	}
}
