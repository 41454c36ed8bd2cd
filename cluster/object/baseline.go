package object

// Concessions are what the author of a plan allows its rollouts beyond their update blocks.
type Concessions struct {
	StopFirst bool `json:"stop_first,omitempty"` // ready pods may stop before their replacements have room
	SkipSteps bool `json:"skip_steps,omitempty"` // steps, their pauses and their checks are left out
}

// Flags returns the command-line flags that make the concessions.
func (c Concessions) Flags() (flags []string) {
	if c.StopFirst {
		flags = append(flags, "--stop-first")
	}
	if c.SkipSteps {
		flags = append(flags, "--skip-steps")
	}
	return flags
}

// Baseline is the state in which a change found a workload. Its rollout, and the revert of that, must leave the
// workload no worse.
type Baseline struct {
	Index       uint64      `json:"index"` // pods that were created later belong to the change
	Ready       int         `json:"ready"`
	Bound       int         `json:"bound"` // pods that had a node, ready or not
	Floor       int         `json:"floor"` // ready pods that must stay when old ones make room for new ones
	Concessions Concessions `json:"concessions,omitzero"`
	Revert      bool        `json:"revert,omitempty"`    // the change is being reverted
	MadeRoom    bool        `json:"made_room,omitempty"` // old pods have given up their room
	// HostPortNodes are the nodes on which the workload had host ports, each with the ordinal of its pod.
	HostPortNodes map[string]int `json:"host_port_nodes,omitempty"`
}
