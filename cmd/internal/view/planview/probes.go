package planview

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// missingProbes names the workloads whose rollouts wait for lack of a readiness probe, and shows a probe for the first.
func (p *printer) missingProbes(plan *object.Plan) {
	changes := delayedChanges(plan)
	if len(changes) == 0 {
		return
	}
	names := make([]string, len(changes))
	for i, c := range changes {
		names[i] = c.Address + p.namespace(c.Ref)
	}
	containers := object.TemplateOf(changes[0].After.Object).Containers
	first := &containers[slices.IndexFunc(containers, func(c object.Container) bool { return c.Readiness == nil })]
	place := fmt.Sprintf("container %q", first.Name)
	if len(changes) > 1 {
		place += " of " + names[0]
	}
	p.Line()
	p.Line("The rollout waits ", object.MinRunTime.String(), " for ", phrase.Names(names), ", because a readiness probe is missing.")
	p.Line("Add one to each container, such as this one to ", place, ":")
	p.Line("  readiness {")
	p.Line("    ", suggestedProbe(first))
	p.Line("  }")
}

// delayedChanges returns the changes of a successful plan that wait for object.MinRunTime.
func delayedChanges(plan *object.Plan) []*object.PlannedChange {
	f := &plan.Forecast
	if f.Outcome != "healthy" {
		return nil
	}
	// A return to the last stable version looks like any other update, but ends sooner after the start of its pods.
	runsLongEnough := map[object.Ref]bool{}
	for i := range f.Steps {
		if s := &f.Steps[i]; s.Op == object.StepStart && f.Duration-s.At >= object.MinRunTime {
			runsLongEnough[s.Workload] = true
		}
	}
	var delayed []*object.PlannedChange
	for i := range plan.Changes {
		if c := &plan.Changes[i]; runsLongEnough[c.Ref] && needsMinRunTime(c.After.Object) && startsNewVersion(c) {
			delayed = append(delayed, c)
		}
	}
	return delayed
}

// needsMinRunTime reports whether only the time that its pods have run shows that an object is healthy.
func needsMinRunTime(o object.Object) bool {
	w, ok := o.(object.Workload)
	if !ok || w.Ref().Kind == object.KindJob {
		return false
	}
	if pod, ok := w.(*object.Pod); ok && pod.RunsToEnd() {
		return false
	}
	if r, rolls := w.Rollout(); rolls && r.Update.MinReadyTime > 0 {
		return false
	}
	return w.Template() != nil && w.Template().MinReadyTime() > 0
}

func startsNewVersion(c *object.PlannedChange) bool {
	rolls := slices.ContainsFunc(c.Fields, func(f object.FieldDiff) bool { return f.Effect == "rolls" })
	return rolls || c.Op() == object.OpCreate || c.Replaces()
}

// suggestedProbe returns the content of a readiness block for a container.
func suggestedProbe(c *object.Container) string {
	for _, port := range c.Ports {
		if port.Protocol == "tcp" {
			return fmt.Sprintf("tcp { port = %q }", port.Name)
		}
	}
	return `exec { command = ["PROGRAM"] } # a program that exits with 0 when the container is ready`
}
