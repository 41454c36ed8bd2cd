package controller

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// noteCompletion records the wanted version of a workload once all its pods have completed, so that
// their replacements do not repeat the work. The record outlasts a rollout that fails.
func noteCompletion(w object.Workload, st *object.RolloutStatus, pods state.PodSet) {
	want, _ := w.Pods()
	if want == 0 || st.Phase == object.RolloutStable && st.Completed != st.Set {
		st.Completed = ""
	}
	if !w.Template().MayComplete || want == 0 || st.Completed == st.Set || pods.Count(state.PodReady) < want {
		return
	}
	for p := range pods.With(state.PodReady) {
		if p.Status.Outcome != object.PodOutcomeCompleted || p.Owner.Name != st.Set && !hasVersion(p, st.Set) {
			return
		}
	}
	st.Completed = st.Set
}
