package machines

import (
	"math"

	"golang.org/x/mod/semver"
)

// handoverFormat is the first format whose agents hand over their sockets when they restart.
const handoverFormat = 4

// commandsFormat is the first format whose program has the commands with which an apply changes roles and flags.
const commandsFormat = 5

func (p *planner) lacksCommands(version string) bool {
	return version == "" || p.formats[version] > 0 && p.formats[version] < commandsFormat
}

// checkCommands refuses the steps that the configured version cannot carry out.
func (p *planner) checkCommands() {
	if !p.lacksCommands(p.Config.Version) {
		return
	}
	for _, s := range p.plan.Steps {
		if s.Kind == StepCreate || s.Kind == StepJoin || s.Kind == StepLeave || s.Flags != nil {
			p.refuse(nil, "Version "+p.Config.Version+" is too old for changes of roles or flags", "The plan would %s. Raise version to a release of format %d or later.", &s, commandsFormat)
			return
		}
	}
}

func older(a, b string) bool { return semver.Compare("v"+a, "v"+b) < 0 }

func (p *planner) knownFormats() map[string]int {
	formats := map[string]int{p.Config.Version: p.Config.Format}
	for _, m := range p.machines {
		if m.facts.PreviousFormat > 0 {
			formats[m.facts.Previous] = m.facts.PreviousFormat
		}
		if m.facts.Format > 0 {
			formats[m.facts.Installed] = m.facts.Format
		}
	}
	return formats
}

// mastersChangeVersion reports whether a reachable master has yet to get the configured version.
func (p *planner) mastersChangeVersion() bool {
	return p.some(func(m *machine) bool {
		return m.votes() && m.facts.Master.Joined && m.masterVersion() != p.Config.Version
	})
}

// commonFormat returns the format that the masters would agree on. If the format of the configured version is unknown,
// it counts as newer than all others.
func (p *planner) commonFormat() int {
	if p.Cluster == nil {
		return 0
	}
	lowest := math.MaxInt
	for _, m := range p.machines {
		version := m.masterVersion()
		switch {
		case m.master == nil:
		case !m.facts.Master.Joined:
			return p.Cluster.Format
		case p.formats[version] > 0 || version != p.Config.Version:
			lowest = min(lowest, p.formats[version])
		}
	}
	return max(lowest, p.Cluster.Format)
}

// checkVersion refuses a version that may be unable to read the masters' data, and one that cannot reach all masters.
func (p *planner) checkVersion() {
	version, format := p.Config.Version, p.formats[p.Config.Version]
	masters := p.where(func(m *machine) bool { return m.reachable && m.votes() && m.facts.Master.Joined && !p.hasDeadMaster(m) })
	if len(masters) == 0 {
		return
	}
	oldest := masters[0].masterVersion()
	for _, m := range masters {
		if older(m.masterVersion(), oldest) {
			oldest = m.masterVersion()
		}
	}
	// The leader raises the format as soon as all remaining masters know a newer one.
	required := max(p.Cluster.Format, p.formats[oldest])
	const advice = `Set version = %q or later. To return to a snapshot from before the upgrade, see "Downgrading" in the upgrade guide.`
	switch summary := "The cluster cannot be downgraded to " + version; {
	case format == 0 && older(version, oldest):
		p.refuse(nil, summary, "The masters have format %d, and the format of that version is unknown. "+advice, required, oldest)
	case format > 0 && format < required:
		p.refuse(nil, summary, "The masters have format %d, but that version reads only format %d. "+advice, required, format, oldest)
	case p.mastersChangeVersion():
		for _, m := range p.where(func(m *machine) bool { return m.votes() && !m.declared && !m.lost }) {
			p.refuse(m, "is a master that the upgrade would miss", "All masters must be upgraded before the nodes. Add a block for it.")
		}
	}
}
