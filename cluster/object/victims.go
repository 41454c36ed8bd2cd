package object

import "slices"

// EventPreempted is the reason of the event about a workload that has lost a pod to preemption.
const EventPreempted = "preempted"

// maxRecordedVictims is the number of preempted pods that the status of a revision lists.
const maxRecordedVictims = 1000

// PlannedVictim is a pod that the forecast of a plan has preempted, with the state that its workload has to reach before.
type PlannedVictim struct {
	Pod      Ref  `json:"pod"`
	Workload Ref  `json:"workload"`
	For      Ref  `json:"for"`
	Least    int  `json:"least,omitempty"`  // ready pods that must remain
	Stable   bool `json:"stable,omitempty"` // its rollout must be complete
}

// Victim is a pod that was preempted during a revision.
type Victim struct {
	Pod       Ref    `json:"pod"`
	Workload  Ref    `json:"workload"`
	Node      string `json:"node"`
	Unplanned bool   `json:"unplanned,omitempty"`
}

// UnnamedVictims returns the number of preempted pods that the author of the plan may not read.
func (f *Forecast) UnnamedVictims() int { return f.Preemptions - len(f.Preempted) }

// plannedVictims returns the victims of a forecast.
func (f *Forecast) plannedVictims() (out []PlannedVictim) {
	for _, x := range f.Preempted {
		least, _ := availability(f.Lowest, x.Workload)
		out = append(out, PlannedVictim{Pod: x.Pod, Workload: x.Workload, For: x.For, Least: least.Ready, Stable: x.Stable})
	}
	return out
}

// NoteVictims adds preemptions to the status of a revision with a specification. A victim counts as planned if the plan
// showed as many of its workload, since the pods of a workload are interchangeable.
func (s *RevisionStatus) NoteVictims(spec *RevisionSpec, list []Preemption) {
	open, unnamed := map[Ref]int{}, spec.UnnamedVictims
	for _, x := range spec.Victims {
		open[x.Workload]++
	}
	isPlanned := func(workload Ref) bool {
		if open[workload]--; open[workload] >= 0 {
			return true
		}
		unnamed--
		return unnamed >= 0
	}
	for _, x := range s.Victims {
		isPlanned(x.Workload)
	}
	s.Victims = slices.Clip(s.Victims) // it belongs to a snapshot
	for _, x := range list {
		victim := Victim{Pod: x.Pod, Workload: x.Workload, Node: x.Node, Unplanned: !isPlanned(x.Workload)}
		if s.Preemptions++; victim.Unplanned {
			s.UnplannedPreemptions++
		}
		if len(s.Victims) < maxRecordedVictims {
			s.Victims = append(s.Victims, victim)
		}
	}
}
