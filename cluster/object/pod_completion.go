package object

import "time"

// PodOutcome is how the program of a pod with PodTemplate.MayComplete has ended. Such a pod is not
// Terminal: it stays in PodRunning without an address, so that its workload does not replace it.
type PodOutcome string

// The outcomes of a pod.
const (
	PodOutcomeCompleted PodOutcome = "completed" // the pod counts as ready and available
	PodOutcomeFailed    PodOutcome = "failed"
)

// Conclude records that the program has ended and is not started again.
func (s *PodStatus) Conclude(outcome PodOutcome) {
	s.Phase, s.Outcome, s.Address = PodRunning, outcome, ""
	s.Ready, s.ReadySince = outcome == PodOutcomeCompleted, time.Time{}
}

func (t *PodTemplate) checkRestarts(c *checker, at *step) {
	if d := t.MaxRestartDelay.D(); d != 0 && d < time.Second {
		c.fail(at.to("max_restart_delay"), "Invalid duration", "max_restart_delay must be at least 1s. The default is 5m.")
	}
	if !t.MayComplete {
		return
	}
	programs := 0
	for i := range t.Containers {
		if !t.Containers[i].Sidecar {
			programs++
		}
	}
	switch here := at.to("may_complete"); {
	case c.meta.Owner.IsZero() && (c.meta.Kind != KindDeployment && c.meta.Kind != KindStatefulSet || at.String() != "pod"):
		c.fail(here, "Superfluous attribute", "may_complete applies only to the pods of a deployment or stateful set. Remove it.")
	case t.Restart != "never" && t.Restart != "on_failure":
		c.fail(here, "Pod cannot complete", "Its containers are always restarted. Set restart to \"on_failure\" or \"never\".")
	case programs > 1:
		c.fail(here, "Too many containers", "The exit of one container decides whether the pod has completed. Set sidecar = true in the others, or make them init containers.")
	}
}
