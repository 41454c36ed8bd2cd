package view

import "github.com/berthdev/berth/cluster/object"

// unavailable is shown in place of the phase of a complete rollout while the workload serves nothing.
const unavailable = "unavailable"

// isUnavailable reports whether an object is a workload that lacks all of its pods after a complete rollout.
func isUnavailable(o object.Object) bool {
	w, ok := o.(object.Workload)
	if !ok {
		return false
	}
	r, rolls := w.Rollout()
	want, have := w.Pods()
	return rolls && r.Status.Phase == object.RolloutStable && want > 0 && have.Ready == 0
}

// rolloutPhase returns the phase of a workload that rolls, for people. The stored phase only describes the rollout.
func rolloutPhase(w object.Workload) string {
	if isUnavailable(w) {
		return unavailable
	}
	r, _ := w.Rollout()
	return string(r.Status.Phase)
}

// UnhealthyPart returns the first object of an instance that is not healthy or serves nothing, and its state.
func UnhealthyPart(parts *object.InstanceParts) (o object.Object, how string) {
	for _, x := range parts.Objects {
		if ok, how := healthOf(x.Object); !ok {
			return x.Object, how
		}
	}
	return nil, ""
}

// healthOf is object.Healthy, except that a workload which serves nothing is not healthy.
func healthOf(o object.Object) (ok bool, how string) {
	if isUnavailable(o) {
		return false, unavailable + ", no pod is ready"
	}
	return object.Healthy(o)
}

// isContainerReady reports whether a container of a pod is ready. The status of a pod on a lost node still has the
// containers as that node last reported them.
func isContainerReady(p *object.Pod, c object.ContainerStatus) bool {
	return c.Ready && p.Status.Phase != object.PodLost && !p.Terminal()
}
