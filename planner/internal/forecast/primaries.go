package forecast

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/planner/internal/query"
)

// switchoverTime is how long a set has no primary after the previous one has shut down, unless its takeover is shorter.
// Plans announce it as a pause, so it covers slow cases. With Patroni, writes failed for 3 to 6.3 seconds on the same machine.
const switchoverTime = 8 * time.Second

// foundingTime is the same for a single server that stops to become the first primary. Its earlier starts had no election,
// so they say little about this one. Patroni with etcd took five to eight seconds.
const foundingTime = 10 * time.Second

// elections stands in for the programs of the stateful sets that have a primary probe.
type elections struct {
	notBefore map[object.Ref]time.Time // by set: when a successor has been promoted
	founded   map[object.Ref]time.Time // by set: when its first election lets members become ready
	due       map[object.Ref]bool      // sets that may get a primary at this moment
	overdue   map[object.Ref]bool      // sets that had a vacancy for longer than their takeover when the simulation began
}

func newElections() elections {
	return elections{
		notBefore: map[object.Ref]time.Time{},
		founded:   map[object.Ref]time.Time{},
		due:       map[object.Ref]bool{},
		overdue:   map[object.Ref]bool{},
	}
}

// addVacancies schedules the elections of the sets that have no primary when the simulation begins.
func (f *fleet) addVacancies(v *state.Snapshot) {
	for set := range state.All[*object.StatefulSet](v, object.KindStatefulSet) {
		if probe := set.Spec.Pod.PrimaryProbe(); probe != nil && v.PrimaryOf(set.Ref()) == nil {
			since := set.Status.NoPrimarySince
			f.elections.overdue[set.Ref()] = !since.IsZero() && f.from.Sub(since) > probe.Takeover.D()
			f.scheduleElection(v, set.Ref(), probe, f.from)
		}
	}
}

// keepsLostPrimary reports whether the members of a set have had their time to replace a lost primary, and have not done
// so. It may still serve, because only its agent is down, or they may lack a majority. Waiting longer changes neither.
func (e *elections) keepsLostPrimary(v *state.Snapshot, set object.Ref) bool {
	return e.overdue[set] && slices.ContainsFunc(slices.Collect(v.PodsOf(set)), isLostPrimary)
}

// observeRole schedules an election if an event leaves a set without its primary.
func (f *fleet) observeRole(v *state.Snapshot, e *state.Event, now time.Time) {
	was, _ := e.Before.(*object.Pod)
	if probe := firstPrimaryProbe(v, e); probe != nil {
		f.elections.founded[was.Owner] = now.Add(min(foundingTime, probe.Takeover.D()))
	}
	if !isPrimary(was) || v.PrimaryOf(was.Owner) != nil {
		return
	}
	if probe := v.Template(was).PrimaryProbe(); probe != nil {
		f.scheduleElection(v, was.Owner, probe, now)
	}
}

// firstPrimaryProbe returns the probe that a set gains, if an event stops its only member, which had none.
func firstPrimaryProbe(v *state.Snapshot, e *state.Event) *object.PrimaryProbe {
	was, isPod := e.Before.(*object.Pod)
	if !isPod || was.Owner.Kind != object.KindStatefulSet || !isServing(was) {
		return nil
	}
	if is, exists := e.After.(*object.Pod); !exists || !is.Spec.Stop || v.HasRoles(is) {
		return nil
	}
	set, ok := state.Find[*object.StatefulSet](v, was.Owner)
	isAlone := was.Spec.Ordinal == 0 && v.PodSet(was.Owner).Member(1) == nil
	if !ok || !set.Spec.Replicated || !isAlone {
		return nil
	}
	return set.Spec.Pod.PrimaryProbe()
}

// scheduleElection lets the ready members of a set stand for the role once the program has had its time. If there are
// none, the first member that becomes ready gets the role at once.
func (f *fleet) scheduleElection(v *state.Snapshot, set object.Ref, probe *object.PrimaryProbe, now time.Time) {
	at := now.Add(min(switchoverTime, probe.Takeover.D()))
	for p := range v.PodsOf(set) {
		if isLostPrimary(p) {
			at = latest(now, powerCutOf(v, p).Add(probe.Takeover.D()))
		}
	}
	for p := range v.PodsOf(set) {
		if isServing(p) {
			f.elections.notBefore[set] = at
			f.schedule(at, p, elect)
		}
	}
}

// powerCutOf returns when the node of a lost pod failed.
func powerCutOf(v *state.Snapshot, p *object.Pod) time.Time {
	if n := nodeOf(v, p); n != nil && !n.Status.SilentSince.IsZero() {
		return n.Status.SilentSince
	}
	return p.Status.Since.Add(-timing.NodeTimeout)
}

// reportPrimaries lets a member of each set whose election is due claim the role.
func (r *simulation) reportPrimaries() {
	e := &r.nodes.elections
	for _, set := range sortedRefs(e.due) {
		v := r.fork.Snapshot()
		if v.PrimaryOf(set) != nil || e.keepsLostPrimary(v, set) {
			continue
		}
		winner := likelyPrimary(v, set)
		if winner == nil {
			continue
		}
		if at := e.notBefore[set]; r.now.Before(at) { // the members that stood for the role may have stopped since
			r.nodes.schedule(at, winner, elect)
			continue
		}
		status := winner.Status
		status.Primary = true
		c := object.Changeset{Author: "node/" + winner.Spec.Node, Time: r.now}
		c.SetStatus(winner, &status)
		v.AssignRoles(&c, winner.Spec.Node)
		_ = r.apply(c) // there is no other writer
	}
	clear(e.due)
}

// likelyPrimary returns the member that the forecast lets win an election, or nil. The program may choose another one.
// While a ready member has no probe, that member is assumed to have the role without reporting it.
func likelyPrimary(v *state.Snapshot, set object.Ref) (winner *object.Pod) {
	for p := range v.PodsOf(set) {
		if !isServing(p) || isNodeGone(v, p.Spec.Node) {
			continue
		}
		if !v.HasRoles(p) {
			return nil
		}
		if winner == nil || winsOver(v, p, winner) {
			winner = p
		}
	}
	return winner
}

// winsOver prefers members whose nodes are not drained, and then the one that has been ready for the longest time.
func winsOver(v *state.Snapshot, p, other *object.Pod) bool {
	if drained := nodeOf(v, p).Spec.Drain; drained != nodeOf(v, other).Spec.Drain {
		return !drained
	}
	return p.Status.ReadySince.Before(other.Status.ReadySince)
}

// awaitsSuccessor reports whether a service without a pod is only in a switchover: its primary was not lost, and a
// ready member can take the role.
func awaitsSuccessor(v *state.Snapshot, s *object.Service) bool {
	if s.Spec.Role != object.ServiceRolePrimary {
		return false
	}
	sets := map[object.Ref]bool{}
	for _, selector := range query.ActiveSelectors(s) {
		for p := range v.PodsWith(s.Namespace, selector) {
			if isLostPrimary(p) {
				return false
			}
			if isServing(p) && v.HasRoles(p) {
				sets[p.Owner] = true
			}
		}
	}
	for set := range sets {
		if v.PrimaryOf(set) == nil && likelyPrimary(v, set) != nil {
			return true
		}
	}
	return false
}

func isPrimary(p *object.Pod) bool { return p != nil && p.IsPrimary() }

// isLostPrimary reports whether a pod was lost with the role, and has no successor yet.
func isLostPrimary(p *object.Pod) bool {
	return p.Status.Phase == object.PodLost && p.Status.PrimaryIndex > 0
}

// nodeOf returns the node of a pod, or nil if it was removed.
func nodeOf(v *state.Snapshot, p *object.Pod) *object.Node {
	n, _ := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	return n
}
