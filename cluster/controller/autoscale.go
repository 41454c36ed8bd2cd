package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/revision"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
	"github.com/berthdev/berth/cluster/state"
)

// Quotas are the quotas of a snapshot, of which workloads that are about to grow have taken a part.
type Quotas struct{ work *reconcile.Work }

// NewQuotas returns the quotas of a snapshot.
func NewQuotas(v *state.Snapshot) Quotas { return Quotas{reconcile.NewWork("", v, time.Time{})} }

// Room returns how many of n more pods of a workload fit into the quota of its namespace, and which limit keeps
// out the others.
func (q Quotas) Room(w object.Workload, n int) (room int, why string) {
	if n <= 0 {
		return 0, ""
	}
	room, short := q.work.QuotaLimit(w.Head().Namespace, w.Ref().Kind, w.Template(), n)
	if short == "" {
		return room, ""
	}
	return room, "the quota of namespace " + w.Head().Namespace + " is the limit: " + short
}

// Take counts n more pods of a workload in later calls of Room.
func (q Quotas) Take(w object.Workload, n int) {
	q.work.AdmitPods(w.Head().Namespace, w.Template(), n)
}

// scaledKey returns the key of a workload whose number of pods has changed with its status.
func scaledKey(_ *state.Snapshot, e state.Event) []object.Ref {
	if e.Part != object.PartStatus {
		return nil
	}
	was, _ := e.Before.(object.Workload).Pods()
	if is, _ := e.After.(object.Workload).Pods(); is == was {
		return nil
	}
	return []object.Ref{e.Ref}
}

// isRescaled reports whether autoscaling or a user has changed the number of pods since the sets were last sized. Unlike
// the number of a revision, it takes effect even if the rollout stands still.
func (r *deploymentReconciler) isRescaled() bool {
	return (r.status.Scale != nil || object.Person(r.d.ChangedBy)) && r.status.Observed == r.d.Version && r.status.Sized != r.d.Replicas()
}

// followScale gives a deployment whose rollout stands still the number of pods to which it was rescaled. Each
// version keeps its share.
func (r *deploymentReconciler) followScale() {
	if r.isRescaled() {
		in := r.rolloutInput()
		in.Paused = true
		r.resizeExistingSets(rollout.Next(in))
	}
}

// addBehindRollout lets the members that autoscaling adds from a number on start with the proven version. They may have
// data from an earlier time, which an unproven version must reach one member at a time, and only as far as its steps say.
func (m *statefulSetReconciler) addBehindRollout(first int) {
	st := &m.status
	if st.Rollout.Proven == "" || st.Rollout.Proven == st.Rollout.Set || m.set.Spec.Update.Strategy == "recreate" {
		return
	}
	var reached []int
	for i := range first {
		if m.isReached(i) {
			reached = append(reached, i)
		}
	}
	st.From, st.Early = m.set.Replicas(), reached
}

// MembersWithoutHold returns how many of n members a workload can have before one has to wait for a running revision,
// which is about to take away the volumes that the member would get.
func MembersWithoutHold(v *state.Snapshot, w object.Workload, n int) int {
	set, ok := w.(*object.StatefulSet)
	if !ok || !revision.HoldsNewVolume(v, set, func(string) bool { return false }) {
		return n
	}
	m := &statefulSetReconciler{setRollout: setRollout{Work: reconcile.NewWork("", v, time.Time{})}, set: set}
	for i := range n {
		if m.isHeld(i) {
			return i
		}
	}
	return n
}
