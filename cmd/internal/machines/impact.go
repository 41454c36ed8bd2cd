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
	return Impact{Address: true, Ingress: !takenOver}
}

// Outage reports whether the step interrupts workloads or ingresses, which the user has to accept.
func (s *Step) Outage() bool { return s.Impact.Ingress || s.Impact.AllPods || len(s.Impact.Pauses) > 0 }

// Outage reports whether one of the steps has an outage.
func (p *Plan) Outage() bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Outage() })
}

// AddForecast adds the masters' forecast to the drain at an index of Steps. The forecast is for the current cluster, so
// its lack of capacity does not count if nodes join before the drain.
func (p *Plan) AddForecast(index int, f *object.Forecast) {
	s := &p.Steps[index]
	grows := slices.ContainsFunc(p.Steps[:index], func(s Step) bool { return s.Kind == StepJoin && s.Roles.Node })
	s.Impact.Forecast = true
	s.Impact.Moved = f.Start

	var obstacles []string
	for _, move := range f.Moves {
		switch {
		case move.Problem != "":
			obstacles = append(obstacles, "The volume "+move.Volume.Name+" cannot move: "+move.Problem)
		case move.Pause > 0:
			s.Impact.setPause(Pause{Ref: move.Volume, For: move.Pause})
		default: // no pod uses the volume
			s.Impact.dropPause(move.Volume)
		}
	}
	if len(f.Unplaced) > 0 {
		obstacles = append(obstacles, "The pod "+f.Unplaced[0].Pod.Name+" fits on no other node")
	}
	for _, gap := range f.Gaps {
		if gap.Ref.Kind == object.KindService && !gap.Lasting {
			s.Impact.setPause(Pause{Ref: gap.Ref, For: gap.For})
		}
	}
	for _, outage := range f.Outages {
		// The plan knows better than the forecast which masters and ingress nodes exist at this step.
		ofWorkload := !outage.Workload.IsZero() && outage.Workload.Kind != object.KindIngress
		if ofWorkload {
			s.Impact.setPause(Pause{Ref: outage.Workload, Ready: outage.Ready})
		}
	}
	if grows {
		obstacles = nil
	}
	if len(f.Blocked) > 0 {
		obstacles = append(obstacles, "A disruption budget keeps pods from moving")
	}
	if len(obstacles) > 0 {
		detail := obstacles[0] + ". Add capacity or change the workload, or the apply stops at this step."
		p.Warnings = append(p.Warnings, diagnostic(object.SeverityWarning, nil, "The drain of "+s.Machine+" would not finish", detail))
	}
}

func (i *Impact) setPause(pause Pause) {
	i.dropPause(pause.Ref)
	i.Pauses = append(i.Pauses, pause)
}

func (i *Impact) dropPause(ref object.Ref) {
	i.Pauses = slices.DeleteFunc(i.Pauses, func(p Pause) bool { return p.Ref == ref })
}
