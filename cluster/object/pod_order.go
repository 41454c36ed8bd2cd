package object

import "slices"

// InitAfter returns the index of the first init container that runs beside a container, or the number of init
// containers if none does.
func (t *PodTemplate) InitAfter(c *Container) int {
	for i := range t.Init {
		if t.Init[i].Name == c.StartBefore {
			return i
		}
	}
	return len(t.Init)
}

// checkOrder checks the attributes that order the start and the stop of containers.
func (t *PodTemplate) checkOrder(c *checker, at *step) {
	for i := range t.Containers {
		x := &t.Containers[i]
		if x.StartBefore == "" && x.StopDelay == 0 {
			continue
		}
		here := &step{up: at, name: "container", label: x.Name, key: true}
		isTarget := func(other Container) bool { return other.Name == x.StartBefore && !other.Sidecar }
		switch {
		case x.StartBefore == "":
		case !x.Sidecar:
			c.fail(here.to("start_before"), "Only for a sidecar", "Regular containers start together. Set sidecar = true, or remove start_before.")
		case !slices.ContainsFunc(t.Init, isTarget) && !slices.ContainsFunc(t.Containers, isTarget):
			c.fail(here.to("start_before"), "No such container", "The pod has no init container or regular container %q. To order sidecars, give them the same start_before and sort their blocks.", x.StartBefore)
		}
		if x.StopDelay > t.Grace {
			c.fail(here.to("stop_delay"), "Longer than the grace period", "The container is killed after %s. Raise the pod's grace, or lower stop_delay.", t.Grace)
		}
	}
}
