package planview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// summaryIn returns a change of a plan in a few words, and for a job whether it runs.
func summaryIn(plan *object.Plan, c *object.PlannedChange, last []object.LastRun, steps []object.ForecastStep) string {
	what := summary(c, steps...)
	if job, ok := c.After.Object.(*object.Job); ok {
		return jobStep(what, job, plan.Runs(c), last, plan.Time)
	}
	return what
}

// summary returns a change in a few words. steps are the steps of its pods.
func summary(c *object.PlannedChange, steps ...object.ForecastStep) string {
	op := c.Op()
	switch {
	case c.Reason == object.ReasonForget:
		return "removed from the stack"
	case c.Reason == object.ReasonTransfer && len(c.Fields) == 0:
		return "moved from the stack " + c.Leaves()
	case c.Reason == object.ReasonImport && len(c.Fields) == 0:
		return "imported"
	case c.Moved() && len(c.Fields) == 0:
		if c.From.Kind != c.Ref.Kind { // an instance has another resource type
			return "moved, was " + c.From.Address()
		}
		return "renamed, was " + c.From.Name
	case c.Previous != "" && len(c.Fields) == 0:
		return "moved, was " + c.Previous
	}
	switch c.Ref.Kind {
	case object.KindConfigMap, object.KindSecret:
		version := func(o object.Object) string { return c.Ref.Name + "@" + phrase.Cut(object.ContentDigest(o), 4) }
		switch op {
		case object.OpCreate:
			return version(c.After.Object) + ", new"
		case object.OpDelete:
			return version(c.Before.Object) + ", destroyed"
		}
		if a, b := version(c.Before.Object), version(c.After.Object); a != b {
			return a + " -> " + b
		}
		return "changes in place"
	case object.KindService:
		if after, ok := c.After.Object.(*object.Service); ok && op == object.OpCreate && len(after.Spec.Claims()) > 0 {
			return "created, " + strings.Join(after.Spec.Claims(), ", ")
		}
	case object.KindPod:
		switch {
		case op == object.OpCreate:
			return "starts, " + awaited(c)
		case op == object.OpDelete:
			return "stops"
		case c.Replaces():
			return "stops, then starts again, " + awaited(c)
		}
	default:
		if s := podsSummary(c, steps); s != "" {
			return s
		}
	}
	switch {
	case c.Reason == object.ReasonAdopt:
		return "adopted"
	case c.Reason == object.ReasonRelease:
		return "released"
	case op == object.OpCreate:
		return "created"
	case op == object.OpDelete:
		return "destroyed"
	}
	return "changes in place"
}

// awaited returns the condition for the next wave when a declared pod starts.
func awaited(c *object.PlannedChange) string {
	if p, ok := c.After.Object.(*object.Pod); ok && p.RunsToEnd() {
		return "healthy when it has succeeded"
	}
	return "healthy when it is ready"
}

// podsSummary returns what happens to a workload's pods. It is empty if nothing does, or if only
// the controller knows their number.
func podsSummary(c *object.PlannedChange, steps []object.ForecastStep) string {
	before, was := c.Before.Object.(object.Workload)
	after, is := c.After.Object.(object.Workload)
	var n, want int
	if was {
		n, _ = before.Pods()
	}
	if is {
		want, _ = after.Pods()
	}
	if c.Ref.Kind.PerNode() {
		return nodesSummary(c, steps)
	}
	switch {
	case !was && !is || n == 0 && want == 0 && !progress.Rolls(before) && !progress.Rolls(after):
		return ""
	case !was:
		return phrase.Verb(want, "pod", "starts", "start")
	case !is:
		return phrase.Verb(n, "pod", "stops", "stop")
	}
	var parts []string
	if r, ok := after.Rollout(); ok && n > 0 && slices.ContainsFunc(c.Fields, func(f object.FieldDiff) bool { return f.Effect == "rolls" }) {
		u := r.Update
		_, first := object.StopsFirst(after)
		switch {
		case first:
			parts = append(parts, phrase.Verb(n, "pod", "stops, then starts again", "stop, then start again"))
		case c.Ref.Kind == object.KindStatefulSet && n > 1:
			parts = append(parts, phrase.Verb(n, "member", "rolls", "roll")+", one at a time")
		case c.Ref.Kind == object.KindStatefulSet:
			parts = append(parts, "1 member stops, then starts again")
		case u.Strategy == "blue_green":
			parts = append(parts, phrase.Verb(n, "pod", "changes over", "change over")+" at once, the old ones stay for "+u.Switch().Keep.String())
		case len(steps) > 0 && !slices.ContainsFunc(steps, func(s object.ForecastStep) bool { return s.Op == object.StepStart }):
			parts = append(parts, "pods of that version still run and take over")
		case n == want && u.Unavailable.Of(n, false) == 0 && u.Surge.Of(n, true) > 0 && beginsWithStop(steps):
			// Each pod uses a directory that only one pod of a node may use; a warning says which.
			parts = append(parts, phrase.Verb(n, "pod", "rolls", "roll")+", each stops before the next one starts")
		default:
			parts = append(parts, fmt.Sprintf("%s, surge %d, at most %d unavailable", phrase.Verb(n, "pod", "rolls", "roll"), u.Surge.Of(want, true), u.Unavailable.Of(want, false)))
		}
		if old, ok := before.Rollout(); ok && *old.Paused {
			parts = append(parts, "once it is resumed")
		}
	}
	if n != want {
		parts = append(parts, fmt.Sprintf("scales %d -> %d", n, want))
	}
	if len(parts) == 0 && progress.Rolls(after) {
		return "changes in place"
	}
	return strings.Join(parts, ", ")
}

// nodesSummary returns what happens to the pods of a workload with one pod on each node, counted
// from its steps.
func nodesSummary(c *object.PlannedChange, steps []object.ForecastStep) string {
	starts, stops := countSteps(steps)
	after, _ := c.After.Object.(object.Workload)
	switch {
	case c.Op() == object.OpCreate && starts > 0:
		return phrase.Verb(starts, "pod", "starts", "start") + ", each on a node of its own"
	case after == nil && stops > 0:
		return phrase.Verb(stops, "pod", "stops", "stop")
	case after == nil || starts+stops == 0:
		return ""
	}
	var parts []string
	both := min(starts, stops)
	if both > 0 {
		r, _ := after.Rollout()
		surge, most := r.Update.Surge.Of(starts, true), r.Update.Unavailable.Of(starts, false)
		if surge == 0 {
			most = max(most, 1)
		}
		parts = append(parts, fmt.Sprintf("%s, node by node, surge %d, at most %d unavailable", phrase.Verb(both, "pod", "rolls", "roll"), surge, most))
	}
	if n := starts - both; n > 0 {
		parts = append(parts, phrase.Verb(n, "pod", "starts", "start"))
	}
	if n := stops - both; n > 0 {
		parts = append(parts, phrase.Verb(n, "pod", "stops", "stop"))
	}
	return strings.Join(parts, ", ")
}

// countSteps returns how many steps start a pod, and how many stop one.
func countSteps(steps []object.ForecastStep) (starts, stops int) {
	for _, s := range steps {
		switch s.Op {
		case object.StepStart:
			starts++
		case object.StepStop:
			stops++
		}
	}
	return starts, stops
}

// beginsWithStop reports whether a ready pod stops before any pod starts.
func beginsWithStop(steps []object.ForecastStep) bool {
	i := slices.IndexFunc(steps, func(s object.ForecastStep) bool { return s.Op == object.StepStart || s.Op == object.StepStop })
	return i >= 0 && steps[i].Op == object.StepStop && steps[i].Ready < steps[i].Want
}
