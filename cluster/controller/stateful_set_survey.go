package controller

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// memberSurvey is what one pass over all members finds.
type memberSurvey struct {
	busy    bool               // a member is starting or stopping: no ready one may stop
	next    *object.Pod        // the ready member to replace next; see chooseNext
	old     []state.PodRun     // all members of another version
	missing map[string][]int   // numbers without a pod, by the version that they should have
	bad     *reconcile.Failure // failure of a member of the wanted version
	blocked *object.Pod        // a member that the disruption budget keeps on a node that it has to leave
	gap     bool               // a lower member is missing or does not work
	reached int                // members of the wanted version, counted from the highest unless the set is autoscaled or has roles

	overloaded shortfall // members that run and have not failed: they hold up replacements, but not scaling
	lacking    shortfall
	excused    *reconcile.Failure // of the first member of the shortfall
}

// surveyMembers goes through the members, counts them, and stops those that do not work and can be
// replaced.
func (m *statefulSetReconciler) surveyMembers() memberSurvey {
	st := &m.status.Rollout
	r := memberSurvey{missing: map[string][]int{}}
	st.Ready, st.Available, st.Updated, m.status.Away = 0, 0, 0, nil
	want, next := m.set.Replicas(), 0
	apart := m.pausingMembers() // the members that are surveyed one by one
	if m.primary != nil {
		apart = append(apart, m.primary.Spec.Ordinal)
	}
	whole := func(run state.PodRun) bool {
		first, last := run.First.Spec.Ordinal, run.Last.Spec.Ordinal
		if first >= want {
			return true
		}
		allWanted := first >= 0 && last < want
		inRun := func(i int) bool { return first <= i && i <= last }
		return allWanted && health.AllAvailable(m.Work, run, m.minReady) && !slices.ContainsFunc(apart, inRun)
	}
	for run := range m.pods.Runs(whole) {
		first := run.First.Spec.Ordinal
		if first >= want {
			break
		}
		if first < 0 {
			continue
		}
		m.surveyMissing(next, first, &r)
		if next = first + run.Len; run.Steady {
			m.surveySteady(run, &r)
		} else {
			m.surveyMember(run, &r)
		}
	}
	m.surveyMissing(next, want, &r)
	r.busy = r.busy || r.overloaded.restored > 0 || r.overloaded.inherited > 0 && len(r.old) > 0
	if r.excused != nil && !r.busy {
		lacksTooMany := !r.lacking.isAcceptable(st, st.Ready+r.lacking.total())
		if lacksTooMany || r.next != nil && st.Ready <= st.Baseline.Floor {
			r.bad, r.busy = r.excused, true
		}
	}
	if st.Scale != nil || m.hasRoles() { // added members or the primary may have the proven version above the updated ones
		r.reached = st.Updated
	}
	return r
}

// pausingMembers returns the numbers of the members that a move or a backup of a volume may pause.
func (m *statefulSetReconciler) pausingMembers() (numbers []int) {
	for _, x := range slices.AppendSeq(m.State.VolumesStoppingForBackups(), m.State.MovingVolumes()) {
		if x.Namespace != m.set.Namespace {
			continue
		}
		for p := range m.State.PodsMounting(x.Ref()) {
			if p.Owner == m.set.Ref() {
				numbers = append(numbers, p.Spec.Ordinal)
			}
		}
	}
	return numbers
}

// surveyMissing records that the numbers from first to end, exclusive, have no pods.
func (m *statefulSetReconciler) surveyMissing(first, end int, r *memberSurvey) {
	for i := first; i < end; i++ {
		if r.gap && i >= m.status.Born && m.set.Spec.Start != "together" {
			return // this member and the following ones wait for a lower one
		}
		version := m.memberVersion(i)
		r.missing[version], r.gap, r.busy = append(r.missing[version], i), true, true
	}
}

// surveySteady counts a run of available members, with the same result as surveyMember for each of them.
func (m *statefulSetReconciler) surveySteady(run state.PodRun, r *memberSurvey) {
	st := &m.status.Rollout
	st.Ready, st.Available = st.Ready+run.Len, st.Available+run.Len
	if hasVersion(run.First, m.version) {
		st.Updated, r.reached = st.Updated+run.Len, r.reached+run.Len
	} else {
		r.old, r.reached, r.next = append(r.old, run), 0, run.Last
	}
	if born := m.status.Born; run.First.Spec.Ordinal <= born && born <= run.Last.Spec.Ordinal {
		m.status.Born = run.Last.Spec.Ordinal + 1
	}
}

// surveyMember counts the member of a run that is not steady, and repairs it if it does not work.
func (m *statefulSetReconciler) surveyMember(run state.PodRun, r *memberSurvey) {
	st, p := &m.status.Rollout, run.Last
	i := p.Spec.Ordinal
	current := m.isCurrent(p)
	if current {
		st.Updated++
	}
	ready := health.Live(p) && p.Status.Ready
	if !ready && m.waitsForNode(p) { // it can only wait, and the others do not wait for it
		m.status.Away = append(m.status.Away, p.Name)
		return
	}
	if r.reached++; !current {
		r.old, r.reached = append(r.old, run), 0
	}
	if !ready {
		if f := m.excuse(p, current && !m.lacksVolume(p), &r.lacking); f != nil {
			r.excused, r.gap = cmp.Or(r.excused, f), r.gap || i >= m.status.Born
			return
		}
		if current && i < m.status.Born && p.Status.Phase == object.PodRunning && r.overloaded.add(m.Work, st, p) {
			return
		}
		r.gap, r.busy = true, true
		m.repairMember(i, p, current, r)
		return
	}
	if isNodeLost(m.State, p.Spec.Node) {
		r.busy = true // the pod will be marked as lost soon, which wakes the set
		return
	}
	st.Ready++
	r.busy = r.busy || m.isAboutToBeEvicted(p) // its stop wakes the set
	if m.State.Pausing(p) {
		r.busy = true
		m.WakeIn(availabilityRetry)
	}
	ok, from := health.Available(m.Work, p, m.minReady)
	if m.WakeAt(from); ok {
		st.Available++
	} else if current {
		r.busy = true
	}
	if m.status.Born == i {
		m.status.Born++
	}
	if !current {
		m.chooseNext(r, p)
	} else if m.State.Leaving(p) {
		if m.budgetKeeping(p) != nil {
			r.blocked = p // it does not hold up the rollout
		} else {
			r.old = append(r.old, run)
			m.chooseNext(r, p)
		}
	}
}

// isCurrent reports whether a member has the wanted version, and the name that belongs to the set's present one.
func (m *statefulSetReconciler) isCurrent(p *object.Pod) bool {
	return hasVersion(p, m.version) && p.Name == object.MemberName(m.set.Name, p.Spec.Ordinal)
}

// isNodeLost reports whether a node is lost.
func isNodeLost(v *state.Snapshot, node string) bool {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node})
	return ok && n.Status.Condition == object.NodeLost
}

// isAboutToBeEvicted reports whether a taint ends a member, and the controller of nodes has yet to stop it.
func (m *statefulSetReconciler) isAboutToBeEvicted(p *object.Pod) bool {
	n, ok := state.Find[*object.Node](m.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	if ok {
		_, ok = health.EvictingTaint(m.State, n, p)
	}
	return ok && !leavesWithItsWave(m.Work, n, p)
}

// isAtRest reports whether the rollout replaces no members, not even those that do not work. One that waits for
// availability does: a repair costs none.
func (m *statefulSetReconciler) isAtRest() bool {
	reason := m.status.Rollout.Reason
	return m.set.Spec.Paused || reason != "" && reason != object.ReasonPromise || m.atStep()
}
