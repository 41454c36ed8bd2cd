package simulation

import (
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// electingImage elects a primary whether or not a probe asks for it.
	electingImage = "elects:"
	// promotionTime is how long a program needs for a new primary after the previous one has ended.
	promotionTime = 2 * time.Second
	// staleClaimTime is how long a former primary goes on claiming the role after its machine has returned.
	staleClaimTime = 3 * time.Second
)

// program is the truth about the members of a set that elect a primary. The masters know only what nodes report of it.
type program struct {
	primary     *process
	vacantSince time.Time // when the last primary ended, or failed
	due         time.Time // no member is promoted earlier
	elections   int
}

// member is the part of a process that takes part in elections.
type member struct {
	set      object.Ref // zero if the process elects nothing
	on       *machine
	probed   bool
	takeover time.Duration

	leads      bool
	unaware    bool      // it has lost the role while it was cut off
	staleUntil time.Time // see staleClaimTime
}

func (w *world) joinElection(m *machine, p *object.Pod, t *object.PodTemplate) member {
	x := member{set: p.Owner, on: m, takeover: 30 * time.Second}
	if probe := t.PrimaryProbe(); probe != nil {
		x.probed, x.takeover = true, probe.Takeover.D()
	} else if !strings.HasPrefix(mainImage(t), electingImage) {
		return member{}
	}
	if w.programs[x.set] == nil {
		w.programs[x.set] = &program{}
	}
	return x
}

// claims reports whether the primary probe of a process passes.
func (p *process) claims(now time.Time) bool {
	return p != nil && p.probed && p.alive(now) && (p.leads || now.Before(p.staleUntil))
}

// isIsolated reports whether the other machines cannot reach this one.
func (m *machine) isIsolated() bool { return m.isSilent() && !m.onlyAgentDown }

// isUp reports whether a member runs and can be reached. It may be shutting down.
func (p *process) isUp(now time.Time) bool {
	return slices.Contains(p.on.processes, p) && p.alive(now) && !p.broken && !p.on.isIsolated() && !p.on.hasCutOff(p, now)
}

// candidates returns the members of a set that could be its primary.
func (w *world) candidates(set object.Ref) (list []*process) {
	for _, m := range w.nodes {
		for _, x := range m.processes {
			if x.set == set && x.works(w.now) && x.isUp(w.now) {
				list = append(list, x)
			}
		}
	}
	return list
}

// runElections lets each program replace a primary that has ended or failed.
func (w *world) runElections() {
	for set, g := range w.programs {
		if x := g.primary; x != nil && !x.isUp(w.now) {
			w.vacate(g)
		}
		if g.primary != nil || w.now.Before(g.due) {
			continue
		}
		all := w.candidates(set)
		caughtUp := slices.DeleteFunc(slices.Clone(all), func(x *process) bool { return x.ready.After(g.vacantSince) })
		if len(caughtUp) > 0 {
			all = caughtUp
		}
		if len(all) > 0 {
			w.makePrimary(all[mix(uint64(g.elections), uint64(w.now.Unix()))%uint64(len(all))])
		}
	}
}

// vacate ends the term of a primary. The other members notice an exit at once, and a failure only after the takeover.
func (w *world) vacate(g *program) {
	x := g.primary
	g.primary, g.vacantSince, g.due = nil, w.now, w.now.Add(promotionTime)
	x.leads, x.on.changed = false, true
	if x.on.isIsolated() {
		x.unaware = true
		g.due = x.on.silent.Add(x.takeover)
	}
}

// makePrimary gives a member the role. All nodes then report, as their next heartbeats would.
func (w *world) makePrimary(x *process) {
	g := w.programs[x.set]
	if g.primary != nil {
		g.primary.leads = false
	}
	g.primary, x.leads = x, true
	g.elections++
	for _, m := range w.nodes {
		m.changed = true
	}
}

// nextElection returns when a program promotes a member next, or the zero time.
func (w *world) nextElection() (next time.Time) {
	for _, g := range w.programs {
		if g.due.After(w.now) && (next.IsZero() || g.due.Before(next)) {
			next = g.due
		}
	}
	return next
}

// switchOver moves the role with the program's own command, and reports whether that was possible.
func (w *world) switchOver(set object.Ref, fits func(*process) bool) bool {
	for _, x := range w.candidates(set) {
		if fits(x) && w.programs[set].primary != nil {
			w.logf("a person makes %s on %s the primary", x.pod, x.on.name)
			w.makePrimary(x)
			w.atRest = false
			if w.release != nil {
				w.release.disturbed = true
			}
			return true
		}
	}
	return false
}

// renameProgram follows the rename of a set, whose old and new pods stay members of one program.
func (w *world) renameProgram(from, to object.Ref) {
	w.programs[to] = w.programs[from]
	delete(w.programs, from)
	for _, m := range w.nodes {
		for _, x := range m.processes {
			if x.set == from {
				x.set = to
			}
		}
	}
}
