package controller

import "github.com/berthdev/berth/cluster/object"

// keepsItsPods reports whether a workload has lost pods since its rollout was complete, and its specification asks for the
// same version and number of pods as before. A change such as that of a budget then starts no rollout, which would fail on
// pods that it does not concern. version is the name under which the status would have the wanted version.
func keepsItsPods(w object.Workload, version string, retries int) bool {
	r, _ := w.Rollout()
	st := r.Status
	want, have := w.Pods()
	if st.Observed < w.Head().Created { // the status has come from another object, as in a rename
		return false
	}
	return st.Phase == object.RolloutStable && st.Set == version && have.Ready < want && st.Sized == want && st.Retries == retries && !*r.Paused
}
