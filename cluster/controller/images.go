package controller

import (
	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
)

// endImageWait takes the wait for images out of a status that is being computed, and restarts the progress deadline.
// awaitsImages undoes both if the wait goes on.
func endImageWait(w *reconcile.Work, st *object.RolloutStatus) {
	if st.Wait == object.WaitImage {
		st.Wait, st.Message, st.Progress = "", "", w.Now
	}
}

// awaitsImages reports whether a workload has to keep ready pods because their successors lack images, and records that
// in its status. If the images cannot be pulled, a rollout fails, and a drain goes on waiting.
func awaitsImages(w *reconcile.Work, o object.Workload, st *object.RolloutStatus, successors ...reconcile.Successor) bool {
	wait := w.AwaitImages(o.Ref(), health.ProgressDeadline(o), successors...)
	if wait.Failure != nil && st.Phase == object.RolloutProgressing {
		markRolloutFailed(w, o, st, wait.Failure)
	} else if wait.Holds() {
		showImageWait(o, st, wait.Message)
	} else {
		w.Expect(o) // a newer specification may have other images
	}
	return wait.Holds()
}

func showImageWait(o object.Workload, st *object.RolloutStatus, message string) {
	if stored, _ := o.Rollout(); st.Reason == "" && st.Wait == "" {
		if st.Wait, st.Message = object.WaitImage, message; stored.Status.Wait == object.WaitImage {
			st.Progress = stored.Status.Progress
		}
	}
}

// stepAwaitsImages is awaitsImages for a step that stops ready pods before their successors are ready.
func (r *deploymentReconciler) stepAwaitsImages(step rollout.Step) bool {
	if !step.Changed || r.readyAfterStep(step) >= min(r.status.Ready, r.d.Replicas()) {
		return false
	}
	t := &r.d.Spec.Pod
	if r.wanted != nil {
		t = &r.wanted.set.Spec.Pod
	}
	set := object.Ref{Kind: object.KindReplicaSet, Namespace: r.d.Namespace, Name: r.name}
	return awaitsImages(r.Work, r.d, &r.status, reconcile.Successor{Workload: r.d, Template: t, Pod: set, Node: r.State.DataNode(set.Namespace, t.Persistent())})
}

// showWaitsOfSets shows in the status of a deployment that one of its sets waits for images to move a pod.
func (r *deploymentReconciler) showWaitsOfSets() {
	for _, x := range r.versions {
		for pull := range r.State.ImagePulls(x.set.Ref()) {
			if !pull.Status.Done {
				showImageWait(r.d, &r.status, pull.Waiting())
			}
		}
	}
}

// podsAwaitImages is awaitsImages for pods of a set that are to be replaced with a template, which may be nil.
func (s *setRollout) podsAwaitImages(t *object.PodTemplate, pods ...*object.Pod) bool {
	var successors []reconcile.Successor
	for _, p := range pods {
		if t != nil && health.Live(p) && p.Status.Ready {
			next := reconcile.SuccessorOf(s.State, p, t)
			next.Pod.Name = object.MemberName(s.of.Head().Name, p.Spec.Ordinal) // the set may have been renamed
			successors = append(successors, next)
		}
	}
	return awaitsImages(s.Work, s.of, s.rollout, successors...)
}
