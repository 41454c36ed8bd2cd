package agent

import "github.com/berthdev/berth/cluster/object"

// conclude reports that the pod has ended by itself. A pod that may complete keeps its place in its workload.
func (w *worker) conclude(failed bool) {
	phase, outcome := object.PodSucceeded, object.PodOutcomeCompleted
	if failed {
		phase, outcome = object.PodFailed, object.PodOutcomeFailed
	}
	if !w.pod.Spec.Pod.MayComplete {
		w.finish(phase)
		return
	}
	w.markExited()
	w.change(func(s *object.PodStatus) { s.Conclude(outcome) })
}

// wasInterrupted reports whether an exit says nothing about the work of a pod that may complete, because the
// program did not end by itself.
func (r *runner) wasInterrupted(o outcome) bool {
	return r.w.pod.Spec.Pod.MayComplete && (o.code < 0 || o.liveness != "")
}
