package controller

import (
	"maps"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// oneOffKept is how long a one-off job is kept after its end, for its log and its exit code.
const oneOffKept = 24 * time.Hour

// oneOffInputs wake one-off jobs when their workload or one of their volumes changes.
func oneOffInputs() (inputs []Input) {
	keys := func(v *state.Snapshot, e state.Event) (jobs []object.Ref) {
		if e.Part == object.PartStatus {
			return nil
		}
		for job := range v.OneOffJobs(e.Ref) {
			jobs = append(jobs, job.Ref())
		}
		return jobs
	}
	for _, kind := range append(object.Workloads(), object.KindVolume) {
		inputs = append(inputs, Input{Kind: kind, Keys: keys})
	}
	return inputs
}

// isObsoleteOneOff reports whether a one-off job has expired, or has lost its workload or a volume. No stack deletes it.
func isObsoleteOneOff(w *reconcile.Work, job *object.Job) bool {
	if !w.Exists(job.Spec.OneOff.Workload) {
		return true
	}
	if w.State.WritesExclusively(job.Namespace, &job.Spec.Pod) { // it would keep its workload from a volume that is no longer shared
		return true
	}
	for _, m := range job.Spec.Pod.Persistent() {
		if x, ok := state.Find[*object.PersistentVolume](w.State, m.Ref(job.Namespace)); ok && x.Destroyed() {
			return true
		}
	}
	if job.Status.Phase == object.JobRunning || job.NextByHand() != nil {
		return false
	}
	return !w.WaitsUntil(job.Status.Ended.Add(oneOffKept))
}

// followLabels gives the pod of a one-off job the current labels of its workload, so that the same network policies
// apply to both after a release has changed the labels.
func (r *jobReconciler) followLabels() {
	workload, ok := r.State.OneOffWorkload(r.job)
	if !ok {
		return
	}
	labels := object.UnionLabels(map[string]string{object.LabelOneOff: r.job.Name}, PodLabels(workload))
	for p := range r.State.PodsOf(r.job.Ref()) {
		if p.Terminal() || r.HasChange(p.Ref()) || maps.Equal(p.Labels, labels) {
			continue
		}
		after := p.Clone()
		after.Head().Labels = labels
		r.SetReason("the labels of %s have changed", workload.Ref().Address())
		r.Changes.Update(p, after)
	}
}
