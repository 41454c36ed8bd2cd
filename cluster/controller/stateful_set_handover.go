package controller

import (
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// handOver stops a primary on a drained node once per drain, so that its program promotes another member. A stop for
// any other reason serves the same purpose, and is recorded in the same way.
func (m *statefulSetReconciler) handOver() {
	m.followHandovers()
	p := m.primary
	if p == nil || !m.State.IsDrained(p.Spec.Node) || m.status.HandoverFrom(p.Spec.Node) != nil {
		return
	}
	if !m.IsStopped(p) && m.mayRestartPrimary() && m.StopPod(p, object.StopHandover, spare.Handover) == nil {
		m.SetReason("%s has its primary on a drained node", m.set.Name)
		m.RecordEvent(m.set.Ref(), reconcile.LevelInfo, "handover", "restarts its primary %s, because node %s is drained", p.Name, p.Spec.Node)
	}
	if m.IsStopped(p) {
		m.status.Handovers = append(m.status.Handovers, object.Handover{Node: p.Spec.Node, Since: m.Now})
	} else if volume.IsMoving(m.State, p) {
		m.WakeIn(reconcile.RetryDelay) // no event wakes the set if the move fails
	}
}

// mayRestartPrimary reports whether the primary has to be restarted for a drain, and this is the moment for it.
func (m *statefulSetReconciler) mayRestartPrimary() bool {
	st, p := &m.status.Rollout, m.primary
	leavesAnyway := m.State.Leaving(p) || volume.IsMoving(m.State, p)
	rolls := st.Phase == object.RolloutProgressing && !m.isAtRest() // an update must not cause a second switchover
	catchesUp := st.Available < st.Ready
	stopsAnother := m.pods.Count(state.PodStopping) > 0
	return !leavesAnyway && !rolls && !catchesUp && !stopsAnother && m.State.CanHandOver(p)
}

// followHandovers forgets the handovers of drains that have ended, and marks those that are over.
func (m *statefulSetReconciler) followHandovers() {
	var kept []object.Handover
	for _, h := range m.status.Handovers {
		if m.hasRoles() && m.State.IsDrained(h.Node) {
			h.Over = h.Over || m.endsHandover(h)
			kept = append(kept, h)
		}
	}
	m.status.Handovers = kept
}

// endsHandover reports whether a member has taken the role or the time for that has run out, and records a failure.
func (m *statefulSetReconciler) endsHandover(h object.Handover) bool {
	const reason = "handover_failed"
	if p := m.primary; p != nil && !p.Spec.Stop {
		if p.Spec.Node == h.Node {
			m.RecordEvent(m.set.Ref(), reconcile.LevelWarning, reason, "the primary role has returned to %s on the drained node %s", p.Name, h.Node)
		}
		return true
	}
	limit := m.set.Spec.Pod.Grace.D() + m.electionPatience()
	if m.WaitsUntil(m.DeadlineAfter(h.Since, limit)) {
		return false
	}
	m.RecordEvent(m.set.Ref(), reconcile.LevelWarning, reason, "no member has taken the primary role from node %s within %s", h.Node, object.Duration(limit))
	return true
}
