package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
)

// repairMember stops a member that is not ready if it should be replaced, and records its failure.
func (m *statefulSetReconciler) repairMember(i int, p *object.Pod, current bool, r *memberSurvey) {
	if p.Spec.Stop {
		return
	}
	st := &m.status.Rollout
	replace := func(why string) {
		if !current && !m.isReached(i) {
			m.status.Early = append(slices.Clone(m.status.Early), i)
		}
		m.SetReason("%s has a member that does not work", m.set.Name)
		m.StopPod(p, why, spare.Repair)
	}
	f, failing := health.PodFailure(m.Work, p)
	stays := m.isAtRest()
	switch {
	case p.Terminal():
		if current && backsOff(m.Work, p) {
			break
		}
		m.SetReason("%s has a member that ended", m.set.Name)
		m.StopPod(p, fmt.Sprintf("%s; replaced", p.Status.Phase), spare.Repair)
	case m.lacksVolume(p):
		m.SetReason("%s has a member whose volume is gone", m.set.Name)
		m.StopPod(p, "its volume is gone; its replacement starts with an empty one", spare.Repair)
		return
	case current:
		if failing && p.CreatedAt.Before(st.Retried) {
			replace("tried again")
			return
		}
	case stays:
	case !hasVersion(p, st.Proven), failing, baselineOf(st) != nil && st.Baseline.Ready == 0 && p.Created <= st.Baseline.Index:
		replace("replaced by another version, since it does not work")
	case p.Spec.Node == "" && (m.set.Replicas() == 1 || p.Created < m.set.Version):
		// It has yet to start, and it is the next to be replaced or was already waiting before the change.
		replace("replaced by another version")
	case m.mayMissReplacedMember(p):
	case !m.WaitsUntil(m.DeadlineAfter(reconcile.Latest(p.Status.Since, m.lastReturn(p)), unreadyPatience)):
		replace("replaced by another version, since it is not ready")
	}
	if current && failing && r.bad == nil && !p.CreatedAt.Before(st.Retried) {
		r.bad = &f
	}
}

// failedDuringRollout reports whether a running member has become unready since the rollout began. Only those are
// protected, so that a further apply repairs a set whose members need one another to become ready.
func (m *statefulSetReconciler) failedDuringRollout(p *object.Pod) bool {
	return p.Status.Phase == object.PodRunning && p.Status.Since.After(m.status.Rollout.Since) && !m.isReverted()
}

// mayMissReplacedMember reports whether a member may be unready only because the rollout has another one down.
func (m *statefulSetReconciler) mayMissReplacedMember(p *object.Pod) bool {
	if !m.failedDuringRollout(p) {
		return false
	}
	for i := range m.set.Replicas() {
		other := m.pods.Member(i)
		if other == p || !m.isReached(i) {
			continue
		}
		if other == nil {
			return true
		}
		isReplaced := other.Spec.Stop || m.isCurrent(other) && !other.Status.Ready
		if isReplaced && !m.waitsForNode(other) {
			return true
		}
	}
	return false
}

// lastReturn returns when the last replaced member that p may have missed became ready. p needs time to notice that.
func (m *statefulSetReconciler) lastReturn(p *object.Pod) (at time.Time) {
	if m.failedDuringRollout(p) {
		for other := range m.membersOf(m.version) {
			at = reconcile.Latest(at, other.Status.ReadySince)
		}
	}
	return at
}

// lacksVolume reports whether a member without a node has lost a volume of its own, which a new pod would
// get again.
func (m *statefulSetReconciler) lacksVolume(p *object.Pod) bool {
	t := m.State.Template(p)
	return p.Spec.Node == "" && t != nil && slices.ContainsFunc(p.Spec.Volumes, func(v object.PodVolume) bool {
		_, ok := m.State.Get(v.Ref(p.Namespace))
		return !ok && !slices.ContainsFunc(t.Volumes, func(x object.Volume) bool { return x.Volume == v.Volume })
	})
}
