package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// electionPatience returns how long a set may lack a primary before its election counts as failed. That leaves time for
// a second attempt, and for busy machines.
func (m *statefulSetReconciler) electionPatience() time.Duration {
	if probe := m.set.Spec.Pod.PrimaryProbe(); probe != nil {
		return max(2*probe.Takeover.D(), time.Minute)
	}
	return time.Minute
}

// hasRoles reports whether the wanted version has a primary probe, or the members of an earlier one still have a primary
// or can elect one.
func (m *statefulSetReconciler) hasRoles() bool {
	canElect := m.pods.Count(state.PodReady) > 0 && m.allReadyHaveProbes()
	return m.set.Spec.Pod.PrimaryProbe() != nil || m.primary != nil || canElect
}

// noteVacancy records since when the ready members have had no primary. One without the probe may be the primary.
func (m *statefulSetReconciler) noteVacancy() {
	vacant := m.hasRoles() && m.primary == nil && m.status.Rollout.Ready > 0 && m.allReadyHaveProbes()
	if vacant {
		m.status.NoPrimarySince = cmp.Or(m.status.NoPrimarySince, m.Now)
	} else {
		m.status.NoPrimarySince = time.Time{}
	}
}

// noteLastPrimary records which member has the latest writes. A set that works without that member has taken them over.
func (m *statefulSetReconciler) noteLastPrimary() {
	isRemoved := m.status.LastPrimary >= m.set.Replicas() && m.status.LastPrimary > m.highest
	works := m.set.Replicas() > 0 && m.status.Rollout.Ready > 0
	switch {
	case m.primary != nil:
		m.status.LastPrimary = m.primary.Spec.Ordinal
	case isRemoved && works:
		m.status.LastPrimary = 0
	}
}

func (m *statefulSetReconciler) allReadyHaveProbes() bool {
	for range m.pods.Like(state.PodReady, func(p *object.Pod) bool { return !m.State.HasRoles(p) }) {
		return false
	}
	return true
}

// chooseNext makes a member the next to be replaced, unless it is the primary and another one has to be replaced too.
// The survey offers the members in ascending order.
func (m *statefulSetReconciler) chooseNext(r *memberSurvey, p *object.Pod) {
	if p != m.primary || r.next == nil {
		r.next = p
	}
}

// reach records that the rollout replaces a member. In a set with roles, it may have passed over higher ones.
func (m *statefulSetReconciler) reach(i int) {
	if !m.hasRoles() {
		m.status.From = min(m.status.From, i)
	} else if !m.isReached(i) {
		m.status.Early = append(slices.Clone(m.status.Early), i)
	}
}

// waitsForElection reports whether the next step waits for a primary, because it could stop the member that is being
// promoted. The wait is limited, so that a rollout can repair a set that elects none.
func (m *statefulSetReconciler) waitsForElection() bool {
	since := m.status.NoPrimarySince
	if since.IsZero() || !m.WaitsUntil(m.DeadlineAfter(since, m.electionPatience())) {
		return false
	}
	m.hold(awaitsPrimary)
	return true
}

const awaitsPrimary = "waiting for a member to become the primary"

// waitsForFormerPrimary reports whether the stop of a replica waits for a member that still claims the role which it has
// lost. That member is ready, but it is not a replica yet. The wait is limited, so that a rollout can repair it.
func (m *statefulSetReconciler) waitsForFormerPrimary(next *object.Pod) bool {
	isReplica := m.State.HasRoles(next) && !next.Status.Primary
	if !isReplica {
		return false
	}
	for p := range m.membersWith(state.PodReady) {
		hasStaleClaim := p.Status.Primary && p.Status.Superseded
		if hasStaleClaim && m.WaitsUntil(m.DeadlineAfter(m.returnOf(p), m.electionPatience())) {
			m.hold("waiting for the former primary " + p.Name + " to become a replica")
			return true
		}
	}
	return false
}

// returnOf returns since when a member has been ready and reachable. Its node considers it ready throughout a partition.
func (m *statefulSetReconciler) returnOf(p *object.Pod) time.Time {
	node, ok := state.Find[*object.Node](m.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	if !ok {
		return p.Status.ReadySince
	}
	return reconcile.Latest(p.Status.ReadySince, node.Status.Since)
}

// hold records why the next step waits. The wait does not count towards the progress deadline.
func (m *statefulSetReconciler) hold(message string) {
	st := &m.status.Rollout
	st.Message = message
	st.HeldSince = cmp.Or(st.HeldSince, m.Now)
}

// lacksPrimary reports whether a rollout cannot succeed yet, because no member is the primary.
func (m *statefulSetReconciler) lacksPrimary() bool {
	isVacant := !m.status.NoPrimarySince.IsZero() || m.hasLostAllMembers()
	return m.status.Rollout.Phase != object.RolloutStable && isVacant && !m.primaryIsAway()
}

// hasLostAllMembers reports whether a set with roles has had ready members before its change, and now has neither those nor
// a primary. After a scale-down has removed the primary, for example, the replicas become unready because they follow nothing.
func (m *statefulSetReconciler) hasLostAllMembers() bool {
	st := &m.status.Rollout
	hasWorked := st.Baseline != nil && st.Baseline.Ready > 0
	shouldWork := m.set.Replicas() > 0 && len(m.status.Away) == 0
	hasNoPrimary := m.hasRoles() && m.primary == nil
	hasNoReadyMember := st.Ready == 0
	return hasWorked && shouldWork && hasNoPrimary && hasNoReadyMember
}

// primaryIsAway reports whether the last primary is on a lost node and has no successor. It may still serve, for
// example if only the agent is down, so its absence says nothing about the version. Another lost member may have been
// promoted unnoticed. That excuses only a revert, because no service leads there, and a new version may be at fault.
func (m *statefulSetReconciler) primaryIsAway() bool {
	for p := range m.membersWith(state.PodEnded | state.PodStopped) {
		isWanted := p.Spec.Ordinal < m.set.Replicas() // a set that removes its primary needs another one
		if p.Holds() && isWanted && (p.Status.PrimaryIndex > 0 || m.isReverted()) {
			return true
		}
	}
	return false
}

// awaitPrimary fails a rollout that lacks nothing but a primary for too long. The first version gets the whole progress
// deadline. A later one gets less, because clients are waiting for its revert.
func (m *statefulSetReconciler) awaitPrimary() {
	st := &m.status.Rollout
	limit := m.set.Spec.Update.ProgressDeadline.D()
	if st.Proven != "" {
		limit = min(limit, m.electionPatience())
	}
	if m.WaitsUntil(m.DeadlineAfter(reconcile.Latest(st.Progress, m.status.NoPrimarySince), limit)) {
		st.Message = awaitsPrimary
		return
	}
	m.fail(&reconcile.Failure{
		Reason:  object.ReasonNoPrimary,
		Message: fmt.Sprintf("no member has passed its primary probe for %s; check the probe and the logs of the members", object.Duration(limit)),
	})
}
