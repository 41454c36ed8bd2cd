package simulation

import (
	"fmt"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// taskImage exits with 0 as soon as it has started in a pod that may complete.
const taskImage = "task:1"

// outcomeOf returns how a process that has started has ended, or "" if it runs or is restarted.
func outcomeOf(v *state.Snapshot, p *object.Pod, x *process) object.PodOutcome {
	switch t := v.Template(p); {
	case t == nil || !t.MayComplete:
	case p.Spec.Completed, mainImage(t) == taskImage && !x.broken:
		return object.PodOutcomeCompleted
	case x.broken && t.Restart == "never":
		return object.PodOutcomeFailed
	}
	return ""
}

func (s *script) hasRunTasks(want string) error {
	n := 0
	for _, m := range s.nodes {
		n += m.tasks
	}
	if strconv.Itoa(n) != want {
		return fmt.Errorf("the task was started %d times, want %s", n, want)
	}
	return nil
}
