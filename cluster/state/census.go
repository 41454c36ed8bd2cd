package state

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
)

// LimitedBy returns the workloads of which a stop takes ready pods, and which have a limit that its cause respects.
func (v *Snapshot) LimitedBy(stop spare.Stop) (workloads []object.Workload) {
	if stop.Cause.Unlimited() {
		return nil
	}
	for _, p := range stop.Pods {
		if !serves(p) {
			continue
		}
		w, ok := Find[object.Workload](v, v.WorkloadOf(p))
		if ok && stop.Cause.Limits(w) && !slices.Contains(workloads, w) {
			workloads = append(workloads, w)
		}
	}
	return workloads
}

// Shortage returns a minimum that a stop does not keep, or nil if its pods can be spared.
func (v *Snapshot) Shortage(stop spare.Stop) *spare.Minimum {
	for _, w := range v.LimitedBy(stop) {
		if m := v.Census(w, stop.Pods, nil).Shortage(stop.Cause); m != nil {
			return m
		}
	}
	return nil
}

// Census counts the ready pods that a workload keeps if some pods stop. Pods on silent or lost nodes do not stay, and
// neither do those on the nodes for which off returns true. If off is nil, it reads only the exceptional pods.
func (v *Snapshot) Census(w object.Workload, stopping []*object.Pod, off func(node string) bool) spare.Census {
	t := tally{v: v, off: off, fates: map[object.Ref]fate{}, Census: spare.Census{Workload: w}}
	set, hasMembers := w.(*object.StatefulSet)
	if hasMembers {
		t.members = set.Replicas()
	}
	owners := v.podOwners(w)
	for _, owner := range owners {
		t.Pods.Staying += v.PodSet(owner).Count(PodReady)
	}
	if p, standalone := w.(*object.Pod); standalone && serves(p) {
		t.Pods.Staying = 1
		t.checkNode(p)
	}
	if hasMembers {
		t.Members.Staying = t.Pods.Staying - t.readySurplus()
	}

	backups := v.VolumesStoppingForBackups()
	for _, x := range backups {
		for _, p := range v.pausedBy(x) {
			if v.WorkloadOf(p) == w.Ref() {
				t.checkNode(p)
				t.take(p, paused)
			}
		}
	}
	for _, p := range stopping {
		t.take(p, stops)
	}
	suspects := podIrregular
	if off != nil {
		suspects = PodReady
	}
	for _, owner := range owners {
		for p := range v.PodSet(owner).With(suspects) {
			t.checkNode(p)
		}
	}
	if hasMembers {
		t.takeAnnounced(slices.AppendSeq(backups, v.MovingVolumes()))
		t.findMissing(set)
	}
	return t.Census
}

// podOwners returns the objects that own the serving pods of a workload.
func (v *Snapshot) podOwners(w object.Workload) (owners []object.Ref) {
	switch {
	case w.PerNode(), w.Ref().Kind == object.KindJob:
		return nil
	case w.Owns() == object.KindPod:
		return []object.Ref{w.Ref()}
	}
	for set := range v.Owned(w.Ref()) {
		owners = append(owners, set.Ref())
	}
	return owners
}

// fate is why a census does not count on a pod.
type fate int

const (
	stops     fate = iota + 1
	paused         // its node may pause it at any moment
	announced      // a move or a backup intends to stop it, and has yet to use the budget for that
	unheard
)

// tally is a census that is being taken. It begins with all ready pods as staying, and takes out the exceptions.
type tally struct {
	spare.Census
	v       *Snapshot
	off     func(node string) bool
	members int // that a stateful set wants
	fates   map[object.Ref]fate
}

func (t *tally) isMember(p *object.Pod) bool { return p.Spec.Ordinal < t.members }

// readySurplus counts the ready members that are being scaled away.
func (t *tally) readySurplus() (n int) {
	for p := range t.v.PodSet(t.Workload.Ref()).Backward() {
		if t.isMember(p) {
			break
		}
		if serves(p) {
			n++
		}
	}
	return n
}

// take gives a pod of the workload a fate, unless it has one.
func (t *tally) take(p *object.Pod, f fate) {
	if t.fates[p.Ref()] != 0 || t.v.WorkloadOf(p) != t.Workload.Ref() {
		return
	}
	t.fates[p.Ref()] = f
	if !serves(p) {
		return
	}
	if f != announced {
		f.moveIn(&t.Pods)
	}
	if t.isMember(p) {
		f.moveIn(&t.Members)
		t.noteMissing(p, f == unheard)
	}
}

// moveIn moves one staying pod to the number of its fate.
func (f fate) moveIn(c *spare.Count) {
	c.Staying--
	switch f {
	case stops:
		c.Stopping++
	case paused, announced:
		c.Pausing++
	case unheard:
		c.Unheard++
	}
}

func (t *tally) isOff(p *object.Pod) bool {
	return t.off != nil && p.Spec.Node != "" && t.off(p.Spec.Node)
}

// checkNode takes out a ready pod whose node does not count.
func (t *tally) checkNode(p *object.Pod) {
	if !serves(p) || t.fates[p.Ref()] == stops {
		return
	}
	if t.isOff(p) || t.v.factsFor(p).unheard {
		t.take(p, unheard)
	}
}

// takeAnnounced takes out the members that the work on some volumes is about to stop.
func (t *tally) takeAnnounced(volumes []*object.PersistentVolume) {
	for _, x := range volumes {
		for p := range t.v.PodsMounting(x.Ref()) {
			if t.v.Pausing(p) {
				t.take(p, announced)
			}
		}
	}
}

// findMissing notes the members that are not ready, or have no pod.
func (t *tally) findMissing(set *object.StatefulSet) {
	pods := t.v.PodSet(set.Ref())
	present := pods.Count(PodReady) - t.readySurplus()
	for p := range pods.With(PodUnready) {
		if t.isMember(p) && pods.Member(p.Spec.Ordinal) == p {
			present++
			t.noteMissing(p, t.v.factsFor(p).unheard || t.v.AwaitedNode(p) != "" || t.isOff(p))
		}
	}
	if present >= t.members {
		return
	}
	for i := range t.members {
		if pods.Member(i) == nil {
			t.Missing = object.MemberName(set.Name, i)
			t.Expected = t.Missing
			return
		}
	}
}

func (t *tally) noteMissing(p *object.Pod, away bool) {
	if t.fates[p.Ref()] == stops {
		return
	}
	t.Missing = cmp.Or(t.Missing, p.Name)
	t.Away = t.Away || away
	if t.v.AwaitedNode(p) == "" {
		t.Expected = cmp.Or(t.Expected, p.Name)
	} else {
		t.Lost++
	}
}

// AwaitedNode returns the lost node that may still run a member or has its data, or "".
func (v *Snapshot) AwaitedNode(p *object.Pod) string {
	if p.Holds() {
		return p.Spec.Node
	}
	if p.Spec.Node != "" || p.Spec.Stop {
		return ""
	}
	for i := range p.Spec.Volumes {
		x, ok := Find[*object.PersistentVolume](v, p.Spec.Volumes[i].Ref(p.Namespace))
		if !ok || x.OnDisk() == "" {
			continue
		}
		n, ok := Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: x.OnDisk()})
		if !ok || n.Status.Condition == object.NodeLost {
			return x.OnDisk()
		}
	}
	return ""
}
