package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/revision"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// unreadyPatience is how long a member of the previous version may be unready until the next
// version replaces it out of order.
const unreadyPatience = 30 * time.Second

// startRollout starts a rollout, or resets its progress after a change of the specification.
func (m *statefulSetReconciler) startRollout() {
	st := &m.status.Rollout
	if m.restart(m.set.Replicas(), "member by member") {
		m.status.From, m.status.Early = m.highest+1, nil
		if st.Proven == m.version {
			m.status.From = 0
		}
	}
	if m.set.Spec.Update.Strategy == "recreate" { // also if the rollout began with another strategy
		m.status.From = 0
	} else if m.wasSingleServer() && m.growsFromSingleServer() {
		m.status.From, m.status.Early = 1, []int{0}
	}
	if u := &m.set.Spec.Update; len(u.Steps) == 0 || u.Strategy == "recreate" || concessionsOf(st).SkipSteps {
		st.Canary = nil
	} else if c := st.Canary; c != nil && c.Step >= len(u.Steps) { // the step at which it waited is gone
		st.Canary = &object.CanaryStatus{Set: c.Set, Step: c.Step}
	}
}

// reconcileMembers counts the members and takes the next step. Members that do not work are
// repaired at once; a ready one is stopped only while all others are ready.
func (m *statefulSetReconciler) reconcileMembers(problem *reconcile.Failure) {
	st, want := &m.status.Rollout, m.set.Replicas()
	r := m.surveyMembers()
	m.noteVacancy()
	m.noteLastPrimary()
	mayPass := slices.Contains([]string{object.ReasonConfig, object.ReasonUnplaceable, object.ReasonVolume}, st.Reason) ||
		st.Reason == object.ReasonQuota && len(r.missing) == 0
	if mayPass && problem == nil && r.bad == nil && r.excused == nil && !revision.WaitsForWave(m.State, m.set) {
		forgetFreedRoom(m.State, m.set.Ref(), st)
		m.startRollout() // the config map or secret, room on a node or in the quota, or the data is there now
	}
	recreates := m.recreates()
	if recreates && (len(r.old) > 0 || m.hasOldSurplus()) {
		r.missing = nil // all stop before one starts
	}
	if st.Phase != object.RolloutStable && st.Ready < st.Lowest {
		st.Lowest, st.LowestAt = st.Ready, m.Now
	}
	for _, version := range sortedKeys(r.missing) {
		if f := m.createMembers(version, r.missing[version]); f != nil && !f.Temporary && problem == nil && st.Phase != object.RolloutStable {
			problem = f
		}
	}
	if r.blocked != nil && !r.busy {
		m.ReportBlocked(r.blocked, m.budgetKeeping(r.blocked))
	}
	extra := m.scaleDown(want, r.busy && problem == nil && !recreates && m.pods.Count(state.PodFailing) == 0)
	switch {
	case problem != nil:
		m.fail(problem)
		m.WakeIn(reconcile.RetryDelay)
	case len(r.old) == 0 && !r.busy && !extra && st.Ready == 0 && len(m.status.Away) > 0 && st.Phase != object.RolloutStable && st.Proven != m.version && !m.isReverted():
		if st.Reason == "" { // no member can show that the version works until a node returns; see advance for the deadline
			st.Message, st.HeldSince = m.waitMessage(), cmp.Or(st.HeldSince, m.Now)
		}
	case len(r.old) == 0 && !r.busy && !extra && !m.lacksPrimary(): // also after a failure: its cause is gone
		m.completeRollout()
	case st.Reason != "" && (st.Reason != object.ReasonPromise || revision.WaitsForWave(m.State, m.set)): // it waits for a new specification, or for a person
	case r.bad != nil && st.Phase != object.RolloutStable:
		m.fail(r.bad)
	case m.set.Spec.Paused:
		st.Phase = object.RolloutPaused
	default:
		m.advance(r, extra)
	}
}

// recreates reports whether all members stop before one of the new version starts. So does a single server that
// becomes the primary of a replicated set, because the added members could not follow its present version.
func (m *statefulSetReconciler) recreates() bool {
	if m.set.Spec.Update.Strategy == "recreate" {
		return true
	}
	// A set of two also has only one pod for a moment, while its second member is replaced. So it matters whether the
	// rollout has begun with a single server, which startRollout records by reaching that member first.
	return slices.Contains(m.status.Early, 0) && m.growsFromSingleServer()
}

// wasSingleServer reports whether the set had one member before this change, or before a rollout that has not ended.
func (m *statefulSetReconciler) wasSingleServer() bool {
	stored := &m.set.Status
	return stored.Rollout.Sized <= 1 || slices.Contains(stored.Early, 0)
}

// growsFromSingleServer reports whether the only pod has no primary probe, and is to become one of several members with roles.
func (m *statefulSetReconciler) growsFromSingleServer() bool {
	growsFromOne := m.highest == 0 && m.set.Replicas() > 1
	if !growsFromOne || !m.set.Spec.Replicated || !m.hasRoles() {
		return false
	}
	running := m.State.Template(m.pods.Member(0))
	return running != nil && running.PrimaryProbe() == nil
}

// hasOldSurplus reports whether a member that is being scaled away still runs another version.
func (m *statefulSetReconciler) hasOldSurplus() bool {
	for p := range m.members(m.pods.Backward()) {
		if p.Spec.Ordinal < m.set.Replicas() {
			break
		}
		if !hasVersion(p, m.version) && !p.Terminal() {
			return true
		}
	}
	return false
}

// completeRollout marks the wanted version as stable: all members have it, and are ready or wait
// for a node.
func (m *statefulSetReconciler) completeRollout() {
	st := &m.status.Rollout
	if st.Phase != object.RolloutStable && st.Proven != "" && st.Proven != m.version {
		m.RecordEvent(m.set.Ref(), reconcile.LevelInfo, "rolled", "is complete: %s", reconcile.Plural(m.set.Replicas(), "member"))
	}
	st.Phase, st.Retried, st.Canary = object.RolloutStable, time.Time{}, nil
	if st.Available > 0 || m.set.Replicas() == 0 { // otherwise all wait for their nodes, and nothing shows that the version works
		st.Proven = m.version
	}
	st.Reason, st.Message, st.LastLog, st.HeldSince, st.HeldBy = "", m.waitMessage(), nil, time.Time{}, ""
	m.status.From, m.status.Early = 0, nil
	for p := range m.membersOf(m.version) {
		if p.Status.Ready {
			m.status.Kept = p.Spec.Template
			break
		}
	}
}

// waitMessage says for which nodes members wait, and what a person can do.
func (m *statefulSetReconciler) waitMessage() string {
	if len(m.status.Away) == 0 && m.highest < m.set.Replicas() {
		return ""
	}
	var out []string
	by, data := map[string][]string{}, map[string]bool{} // by node
	for p := range m.membersWith(state.PodUnready) {
		away := slices.Contains(m.status.Away, p.Name)
		if away && p.Status.Reason == object.ReasonVolume && !p.Holds() { // its node has returned without the data
			out = append(out, p.Name+" waits for "+p.Status.Message)
		} else if away {
			node := m.State.AwaitedNode(p)
			by[node] = append(by[node], p.Name)
			data[node] = data[node] || m.hasVolumeOn(p, node)
		} else if node := p.Spec.Node; p.Spec.Ordinal >= m.set.Replicas() && p.Holds() {
			out = append(out, fmt.Sprintf("%s was scaled away, but %s does not answer and may still run it. If %s is permanently off: %s", p.Name, node, node, object.GiveUpNode(node, m.hasVolumeOn(p, node))))
		}
	}
	for _, node := range sortedKeys(by) {
		out = append(out, object.AwaitedNode(by[node], node, data[node]))
	}
	return strings.Join(out, ". ")
}

// hasVolumeOn reports whether a member has volumes on a node's disk.
func (m *statefulSetReconciler) hasVolumeOn(p *object.Pod, node string) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](m.State, v.Ref(p.Namespace))
		return ok && x.OnDisk() == node
	})
}

// advance takes the next step of a rollout, or waits for the last one.
func (m *statefulSetReconciler) advance(r memberSurvey, extra bool) {
	st := &m.status.Rollout
	if n := st.Available + st.Updated; n > st.Best {
		st.Best, st.Progress = n, m.Now
	}
	if !st.HeldSince.IsZero() && (r.busy || extra || r.next == nil) { // the time for which it was held does not count towards its deadline
		st.Progress, st.HeldSince, st.HeldBy = m.Now, time.Time{}, ""
	}
	if st.Phase != object.RolloutStable {
		st.Phase, st.Reason, st.Message = object.RolloutProgressing, "", m.waitMessage()
	}
	switch {
	case m.recreates() && len(r.old) > 0:
		var old []*object.Pod
		for _, run := range r.old {
			old = slices.AppendSeq(old, m.members(run.Pods()))
		}
		if m.podsAwaitImages(m.template(m.version), old...) {
			return
		}
		m.SetReason("%s rolls", m.set.Name)
		for _, p := range old {
			m.replace(p)
		}
		m.checkDeadline()
	case len(r.old) == 0 && !r.busy && !extra && m.lacksPrimary():
		m.awaitPrimary()
	case r.busy || extra || r.next == nil:
		if st.Phase != object.RolloutStable {
			m.checkDeadline()
		}
	case m.pausesAtStep(r.reached):
	case m.waitsForElection():
	case m.waitsForFormerPrimary(r.next):
	case m.waitsForAvailability(r.next):
	case m.podsAwaitImages(m.template(m.version), r.next):
	default:
		st.Step++
		raiseBaseline(st)
		m.SetReason("%s rolls", m.set.Name)
		m.reach(r.next.Spec.Ordinal)
		m.replace(r.next)
	}
}

// replace stops a member that has another version, or that has to leave its node.
func (m *statefulSetReconciler) replace(p *object.Pod) {
	why := "replaced by another version"
	if m.isCurrent(p) {
		why = "moved away from node " + p.Spec.Node
	}
	m.StopPod(p, why, m.causeFor(p))
}

// causeFor returns the cause with which the rollout replaces a ready member.
func (m *statefulSetReconciler) causeFor(p *object.Pod) spare.Cause {
	_, resumed := m.majorityHold()
	accepted := resumed || m.recreates()
	switch moves := m.isCurrent(p); {
	case moves && (accepted || m.isReverted()):
		return spare.ResumedRelocation
	case moves:
		return spare.Relocation
	case m.isReverted():
		return spare.Revert
	case accepted:
		return spare.AcceptedOutage
	}
	return spare.Update
}

// shortageWithout returns the minimum that keeps a cause from stopping a member, or nil.
func (m *statefulSetReconciler) shortageWithout(p *object.Pod, cause spare.Cause) *spare.Minimum {
	return m.State.Shortage(spare.Stop{Cause: cause, Pods: []*object.Pod{p}})
}

// budgetKeeping returns the disruption budget that keeps a member on its node, or nil.
func (m *statefulSetReconciler) budgetKeeping(p *object.Pod) *spare.Minimum {
	return m.shortageWithout(p, spare.ResumedRelocation)
}

// pausesAtStep reports whether the rollout pauses at a step. reached is the number of updated
// members.
func (m *statefulSetReconciler) pausesAtStep(reached int) bool {
	st, u := &m.status.Rollout, &m.set.Spec.Update
	if len(u.Steps) == 0 || st.Proven == "" || st.Proven == m.version || m.isReverted() || concessionsOf(st).SkipSteps {
		st.Canary = nil
		return false
	}
	c := stepsOf(st, m.version)
	defer func() { st.Canary = &c }()
	for c.Step < len(u.Steps) {
		s := u.Steps[c.Step]
		if reached < min(s.Members, m.set.Replicas()) {
			return false
		}
		if c.Since.IsZero() {
			c.Since = m.Now
			m.RecordEvent(m.set.Ref(), reconcile.LevelInfo, "canary", "step %d of %d: %s of the new version", c.Step+1, len(u.Steps), reconcile.Plural(reached, "member"))
		}
		if m.set.Spec.Promoted != c.Token() && staysAtStep(m.Work, &c, s.Pause, true, s.Manual) {
			return true
		}
		c.Step, c.Since, c.Waits, st.Progress = c.Step+1, time.Time{}, false, m.Now
	}
	return false
}

// isReverted reports whether a revert rolls the set. Its failed revision may have completed the rollout of the set.
func (m *statefulSetReconciler) isReverted() bool {
	return m.State.Reverting(m.set.Stack, m.set.Ref()) != nil
}

// atStep reports whether the rollout has reached a step and pauses there.
func (m *statefulSetReconciler) atStep() bool {
	return !stepsOf(m.rollout, m.version).Since.IsZero()
}

// waitsForAvailability reports whether the next step has to wait because it would go below the
// plan's minimum availability, or cost the set its majority. After a while it pauses the rollout.
func (m *statefulSetReconciler) waitsForAvailability(next *object.Pod) bool {
	st := &m.status.Rollout
	least, by := minimumAvailability(m.State, m.set, m.set.Replicas())
	short := m.shortageWithout(next, m.causeFor(next))
	forMajority := short != nil
	staying := st.Ready - 1
	var holder, why string
	if forMajority {
		staying = short.Staying
		holder, _ = m.majorityHold()
		why = fmt.Sprintf("that is less than a majority. %s. To continue without a majority: berth rollout resume -n %s stateful_set/%s",
			cmp.Or(m.waitMessage(), "The node of "+short.Missing+" does not answer"), m.set.Namespace, m.set.Name)
	} else if by != nil && staying < least {
		holder, why = by.Name, fmt.Sprintf("the plan of revision %d needs at least %d. The rollout continues when more are ready", by.Spec.Number, least)
	}
	if holder == "" {
		if !st.HeldSince.IsZero() {
			st.Progress = m.Now
		}
		st.HeldSince, st.HeldBy = time.Time{}, ""
		return false
	}
	if st.HeldSince.IsZero() || st.HeldBy != holder && !forMajority { // another plan does not restore a majority
		st.HeldSince = m.Now
	}
	st.HeldBy = holder
	if m.WaitsUntil(m.DeadlineAfter(st.HeldSince, availabilityPatience)) {
		return true
	}
	st.Phase, st.Reason = object.RolloutPaused, object.ReasonPromise
	st.Message = fmt.Sprintf("the next step would leave %d of %d ready; %s", staying, m.set.Replicas(), why)
	return true
}

// majorityHold returns the name of the wait for a majority, and whether berth rollout resume has ended that wait.
func (m *statefulSetReconciler) majorityHold() (holder string, resumed bool) {
	own := "majority-" + m.version
	holder = own
	if rev, ok := m.State.NewestRevision(m.set.Stack); ok && !rev.Status.Phase.Final() {
		holder = rev.Name
	}
	released := m.set.Spec.Released
	return holder, released == holder || released == own
}

// checkDeadline fails a rollout that has made no progress for too long.
func (m *statefulSetReconciler) checkDeadline() {
	st, u := &m.status.Rollout, &m.set.Spec.Update
	if f := serverErrors(st, m.membersOf(st.Set), u.ProgressDeadline.D() > defaultSetDeadline); f != nil {
		m.fail(f)
		return
	}
	limit, since := u.ProgressDeadline.D()+u.MinReadyTime.D(), st.Progress
	if m.atStep() { // while it pauses only the members that it has reached count, from when they were ready last
		since = time.Time{}
		for p := range m.membersWith(state.PodUnready) {
			if m.isReached(p.Spec.Ordinal) && !p.Status.Ready && p.Status.Since.After(since) && !m.waitsForNode(p) {
				since = p.Status.Since
			}
		}
		if since.IsZero() {
			return // their pods wake the set
		}
	}
	if m.WaitsUntil(m.ProgressDeadline(m.set, since, limit)) {
		return
	}
	var f reconcile.Failure
	for p := range m.membersWith(state.PodUnready) {
		if (!p.Status.Ready || p.Spec.Stop) && !m.waitsForNode(p) {
			f = health.DescribePod(p)
			if p.Spec.Stop {
				f.Message = fmt.Sprintf("pod %s on %s was asked to stop and still runs: nothing may take its place until it has ended. If it does not, restart its machine", p.Name, p.Spec.Node)
			}
			break
		}
	}
	text := fmt.Sprintf("%d of %s ready", st.Ready, reconcile.Plural(m.set.Replicas(), "member"))
	if m.set.Spec.Start == "in_order" && m.status.Born+1 < m.set.Replicas() && m.pods.Places() < m.set.Replicas() {
		text += fmt.Sprintf("; %s waits for %s. If they need one another to become ready: start = \"together\"", object.MemberName(m.set.Name, m.status.Born+1), object.MemberName(m.set.Name, m.status.Born))
	}
	m.fail(missedDeadline(limit, text, f))
}
