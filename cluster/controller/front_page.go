package controller

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// firstErrorStatus is the lowest HTTP status code of a page that does not work.
const firstErrorStatus = 400

func probesFrontPage(c object.Container) bool {
	return c.Readiness != nil && c.Readiness.HTTP != nil && c.Readiness.HTTP.FrontPage
}

// noteFrontPage records whether the front page of the proven version works. The record outlasts the pods of that
// version, because an update may stop them before it starts the new ones.
func (r *deploymentReconciler) noteFrontPage() {
	proven := r.versionNamed(r.status.Proven)
	if proven == nil {
		return
	}
	containers := proven.set.Spec.Pod.Containers
	if !slices.ContainsFunc(containers, probesFrontPage) {
		r.status.FrontPageWorks = false
		return
	}
	for p := range proven.pods.With(state.PodReady) {
		r.status.FrontPageWorks = frontPagesWork(containers, p)
		return
	}
}

func frontPagesWork(containers []object.Container, p *object.Pod) bool {
	for _, c := range containers {
		works := func(s object.ContainerStatus) bool {
			return s.Name == c.Name && s.HTTPStatus > 0 && s.HTTPStatus < firstErrorStatus
		}
		if probesFrontPage(c) && !slices.ContainsFunc(p.Status.Containers, works) {
			return false
		}
	}
	return true
}

// needsFrontPage reports whether the new pods of a set must show a working front page. A return to an earlier
// version is exempt, because that version may have had none.
func needsFrontPage(v *state.Snapshot, d *object.Deployment, set *object.ReplicaSet) bool {
	if !d.Status.FrontPageWorks || set.Name == d.Status.Proven {
		return false
	}
	returns := []string{object.CauseRevert, object.CauseRollback, object.CauseRestore, "undo"}
	rev, found := v.NewestRevision(d.Stack)
	isReturn := found && !rev.Status.Phase.Final() && slices.Contains(returns, rev.Spec.Cause)
	return !isReturn
}
