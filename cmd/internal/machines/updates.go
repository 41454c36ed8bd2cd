package machines

// Updates is the state of a machine's automatic security updates and its time service.
type Updates struct {
	// Missing means that an apply can turn on the updater or the time service.
	Missing bool
	// Packages are those that it would install for that.
	Packages []string
	// Obstacle says why the updater stays off.
	Obstacle string
}

// enableUpdates follows the installations, because the updater may start at once, and then holds the lock of apt.
func (p *planner) enableUpdates() {
	if !p.Config.SecurityUpdates {
		return
	}
	for _, m := range p.where(func(m *machine) bool { return m.reachable && m.Roles.Any() }) {
		updates := m.facts.Updates
		if updates.Obstacle != "" {
			p.warn(m, "gets no automatic security updates", "%s To update the machines in another way, delete security_updates.", updates.Obstacle)
		}
		if updates.Missing {
			p.add(m, Step{Kind: StepUpdates, Packages: updates.Packages})
		}
	}
}
