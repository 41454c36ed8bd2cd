package view

import "github.com/berthdev/berth/cluster/object"

// unavailable is shown in place of the phase of a complete rollout while the workload serves nothing.
const unavailable = "unavailable"

// rolloutPhase returns the phase of a workload that rolls, for people. The stored phase only describes the rollout.
func rolloutPhase(w object.Workload) string {
	if object.ServesNothing(w) {
		return unavailable
	}
	r, _ := w.Rollout()
	if r.Status.Phase == object.RolloutStable && r.Status.Completed != "" {
		return string(object.PodOutcomeCompleted)
	}
	return string(r.Status.Phase)
}

// isContainerReady reports whether a container of a pod is ready. The status of a pod on a lost node still has the
// containers as that node last reported them.
func isContainerReady(p *object.Pod, c object.ContainerStatus) bool {
	return c.Ready && p.Status.Phase != object.PodLost && !p.Terminal()
}
