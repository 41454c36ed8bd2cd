package machines

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// ingressImpact returns what clients see when a machine stops serving ingresses.
func (p *planner) ingressImpact(m *machine) Impact {
	if !m.memberships().Ingress || p.Cluster.Ingresses == 0 {
		return Impact{}
	}
	takenOver := p.some(func(o *machine) bool {
		serves := o.memberships().Ingress && o.node.ready()
		return o != m && serves && cmp.Or(o.restore, o.node.Scheduling) != Drained
	})
	return Impact{Address: true, Ingress: !takenOver, Direct: p.Cluster.Direct}
}

// Outage reports whether the step interrupts workloads or ingresses, which the user has to accept.
func (s *Step) Outage() bool { return s.Impact.Ingress || s.Impact.AllPods || len(s.Impact.Pauses) > 0 }

// Outage reports whether one of the steps has an outage.
func (p *Plan) Outage() bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Outage() })
}

// AddForecast adds the masters' forecast to the drain at an index of Steps.
//
// The forecast is for the current cluster. It lacks the nodes that join before the drain, and the node that an
// interrupted apply has left drained. In the latter case, the drain keeps the pauses that this apply had announced.
func (p *Plan) AddForecast(index int, f *object.Forecast) {
	s := &p.Steps[index]
	s.Impact.Forecast = true
	s.Impact.Moved = f.Start
	for _, move := range f.Moves {
		switch {
		case move.Problem != "":
		case move.Pause > 0:
			s.Impact.setPause(Pause{Ref: move.Volume, For: move.Pause})
		default: // no pod uses the volume
			s.Impact.dropPause(move.Volume)
		}
	}
	p.addSwitchovers(index, f)
	announced, distorted := p.announced[s.Machine]
	pauses := s.workloadPauses(f)
	if distorted {
		pauses = announced
	}
	for _, pause := range pauses {
		s.Impact.setPause(pause)
	}
	if p.Mark.Pauses == nil {
		p.Mark.Pauses = map[string][]Pause{}
	}
	p.Mark.Pauses[s.Machine] = pauses

	s.Impact.Grows = slices.ContainsFunc(p.Steps[:index], func(s Step) bool { return s.Kind == StepJoin && s.Roles.Node })
	if cause := obstacle(f); cause != "" && !s.Impact.Grows && !distorted {
		detail := cause + ". Add capacity or change the workload, or the apply stops at this step."
		p.Warnings = append(p.Warnings, diagnostic(object.SeverityWarning, nil, "The drain of "+s.Machine+" would not finish", detail))
	}
}

// addSwitchovers also adds them to the later drains, because the role may go to any machine.
func (p *Plan) addSwitchovers(index int, f *object.Forecast) {
	for _, gap := range f.Gaps {
		if gap.Ref.Kind != object.KindService || !gap.Switchover {
			continue
		}
		for i := index; i < len(p.Steps); i++ {
			impact := &p.Steps[i].Impact
			isListed := slices.ContainsFunc(impact.Switchovers, func(other Pause) bool { return other.Ref == gap.Ref })
			if p.Steps[i].Kind == StepDrain && !isListed {
				impact.Switchovers = append(impact.Switchovers, Pause{Ref: gap.Ref, For: gap.For})
			}
		}
	}
}

func (s *Step) workloadPauses(f *object.Forecast) (pauses []Pause) {
	for _, gap := range f.Gaps {
		if gap.Ref.Kind == object.KindService && !gap.Lasting && !gap.Switchover {
			pauses = append(pauses, Pause{Ref: gap.Ref, For: gap.For})
		}
	}
	if s.StaysUp {
		return pauses
	}
	for _, outage := range f.Outages {
		// The plan knows better than the forecast which masters and ingress nodes exist at this step.
		if outage.Workload.Namespace != "" && outage.Workload.Kind != object.KindIngress && !outage.Transient() {
			pauses = append(pauses, Pause{Ref: outage.Workload, Ready: outage.Ready})
		}
	}
	return pauses
}

// obstacle returns why a drain would not finish, or "".
func obstacle(f *object.Forecast) string {
	for _, move := range f.Moves {
		if move.Problem != "" {
			return "The volume " + move.Volume.Name + " cannot move: " + move.Problem
		}
	}
	switch {
	case len(f.Unplaced) > 0:
		return "The pod " + f.Unplaced[0].Pod.Name + " fits on no other node"
	case len(f.Blocked) > 0:
		return "A disruption budget keeps pods from moving"
	}
	return ""
}

func (i *Impact) setPause(pause Pause) {
	i.dropPause(pause.Ref)
	i.Pauses = append(i.Pauses, pause)
}

func (i *Impact) dropPause(ref object.Ref) {
	i.Pauses = slices.DeleteFunc(i.Pauses, func(p Pause) bool { return p.Ref == ref })
}
