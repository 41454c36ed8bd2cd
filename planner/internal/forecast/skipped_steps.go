package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// noteSkippedSteps records a deployment of the plan's stacks that turns to another version, and has no step left to take.
func (r *simulation) noteSkippedSteps(e *state.Event) {
	was, _ := e.Before.(*object.Deployment)
	is, _ := e.After.(*object.Deployment)
	if was == nil || is == nil || !slices.Contains(r.nodes.stacks, is.Stack) {
		return
	}
	st, update := &is.Status, &is.Spec.Update
	changesVersion := was.Status.Proven != "" && was.Status.Set != st.Set
	if !changesVersion || !hasSteps(update) {
		return
	}
	countsAsDone := st.Canary != nil && st.Canary.Set == st.Set && st.Canary.Step >= max(1, len(update.Steps))
	if countsAsDone || st.Set == was.Status.Proven {
		r.skipped = append(r.skipped, e.Ref)
	}
}

// hasSteps reports whether an update stops at steps, after zones or before a switch.
func hasSteps(u *object.Update) bool {
	guardsSwitch := u.Strategy == "blue_green" && (u.Switch().Manual || len(u.Switch().Checks) > 0)
	return len(u.Steps) > 0 || u.By != "" || guardsSwitch
}
