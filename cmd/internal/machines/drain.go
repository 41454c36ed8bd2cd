package machines

// whileDrained adds a step between the drain of a node and its return.
func (p *planner) whileDrained(m *machine, s Step) {
	p.prepareDisruption(m)
	p.add(m, Step{Kind: StepDrain, Before: m.drainGate(), StaysUp: s.Kind == StepIngress, Impact: Impact{Ingress: s.Impact.Ingress}})
	p.add(m, s)
	p.add(m, Step{Kind: StepUncordon, After: GateAll})
}

// drainGate returns the gate before a drain. One that has begun may itself keep workloads below the baseline.
func (m *machine) drainGate() Gate {
	if m.midDrain() {
		return GateMasters
	}
	return GateAll
}

// canDrain reports whether another node can take the machine's pods. Otherwise a drain would never end.
func (p *planner) canDrain(m *machine) bool {
	return m.node != nil && p.some(func(o *machine) bool { return o != m && o.acceptsPods() })
}

func (p *planner) needsDrain(m *machine) bool {
	return m.node != nil && (p.awaitsReboot(m) || m.leaves(nodeRole) || m.leaves(ingressRole))
}

// uncordon returns the matching nodes that an interrupted apply has cordoned to their earlier state.
func (p *planner) uncordon(match func(*machine) bool) {
	for _, m := range p.where(match) {
		// The mark of a removed node is cleared only if it joins again.
		if m.restore != "" && (m.node != nil || m.Roles.Node) {
			p.add(m, Step{Kind: StepUncordon, Reason: "an interrupted apply has cordoned it"})
		}
	}
}
