package controller

import "github.com/berthdev/berth/cluster/object"

// keepsItsPods reports whether the specification of a workload whose rollout is complete asks for the same version and
// number of pods as before. A change such as that of a budget then starts no rollout, which would fail on pods that it
// does not concern. version is the name under which the status would have the wanted version.
func keepsItsPods(w object.Workload, version string, retries int) bool {
	r, _ := w.Rollout()
	st := r.Status
	want, _ := w.Pods()
	if w.Owns() == object.KindPod && st.Observed < w.Head().Created { // it was renamed, and its pods have to follow
		return false
	}
	return st.Phase == object.RolloutStable && st.Set == version && want > 0 && st.Sized == want && st.Retries == retries && !*r.Paused
}
