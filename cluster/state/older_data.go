package state

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// OlderData describes a change that leaves a stateful set running on a volume, and drops one with later writes.
type OlderData struct {
	Why    string // a sentence without its period
	Advice string

	// Dropped is the volume that a removed block can give up. It is zero if the older volumes have to be destroyed instead.
	Dropped object.Ref
	// Former is the volume that the set returns to, if it had that one before Dropped.
	Former object.Ref
	// Unconfirmed is set while the data is still moving to Dropped. No client has written to it yet.
	Unconfirmed bool
}

// OlderDataAfter returns how a set would lose writes with another specification, or nil. ref is its present name.
// Plans, admission and reverts all use this rule.
func (v *Snapshot) OlderDataAfter(ref object.Ref, after *object.StatefulSet) *OlderData {
	set, ok := Find[*object.StatefulSet](v, ref)
	if !ok {
		return nil
	}
	next := *after
	next.Status = set.Status // it may have the number of members
	if older := v.returnToFormerVolume(set, &next); older != nil {
		return older
	}
	if older := v.lossOfLastPrimary(set, next.Replicas()); older != nil {
		return older
	}
	return v.returnOfFormerReplicas(set, &next)
}

// returnToFormerVolume finds the return to a volume whose place a newer one with dumps has taken, as in a major upgrade.
func (v *Snapshot) returnToFormerVolume(set, after *object.StatefulSet) *OlderData {
	volumes := slices.DeleteFunc(slices.Collect(v.VolumesOfMember(set.Ref(), 0)), (*object.PersistentVolume).Destroyed)
	for _, current := range volumes {
		if !current.DeclaredBackup(set).Dumps() {
			continue
		}
		paths := writtenPaths(&set.Spec.Pod, current.Spec.As)
		for _, former := range volumes {
			takesItsPlace := slices.ContainsFunc(writtenPaths(&after.Spec.Pod, former.Spec.As), func(p string) bool { return slices.Contains(paths, p) })
			isBeingReplaced := current.Status.InUse.IsZero() && !former.Status.InUse.IsZero()
			if !takesItsPlace || !current.IsNewerThan(former) && !isBeingReplaced {
				continue
			}
			return &OlderData{
				Why:         fmt.Sprintf("%s would return to %s, which lacks all writes to %s", set.Ref().Address(), former.Ref().Address(), current.Ref().Address()),
				Advice:      "Apply a configuration that keeps the current volume. " + adviceToGiveUp(current),
				Dropped:     current.Ref(),
				Former:      former.Ref(),
				Unconfirmed: isBeingReplaced && !v.hasReadyWriter(current),
			}
		}
	}
	return nil
}

// writtenPaths returns where the containers of a template write its own volume with a label. The empty string stands for
// the VOLUME paths of an image.
func writtenPaths(t *object.PodTemplate, label string) (paths []string) {
	isOwn := slices.ContainsFunc(t.Volumes, func(x object.Volume) bool { return x.Name == label && x.Size != 0 })
	if !isOwn {
		return nil
	}
	for _, c := range slices.Concat(t.Init, t.Containers) {
		if c.ImageVolumes == label {
			paths = append(paths, "")
		}
		for _, m := range c.Mounts {
			if m.Volume == label && !m.ReadOnly {
				paths = append(paths, path.Clean(m.Path))
			}
		}
	}
	return paths
}

func (v *Snapshot) hasReadyWriter(x *object.PersistentVolume) bool {
	for p := range v.PodsMounting(x.Ref()) {
		if p.Status.Ready && p.Writes(x.Name) {
			return true
		}
	}
	return false
}

// lossOfLastPrimary finds a scale-down that removes the last primary while it cannot hand over its writes. For example,
// member 0 loses its power, member 1 takes over, and the set returns to one member. Member 0 would then start alone,
// because it cannot know that it was replaced. A start after a scale-down to zero has the same effect.
func (v *Snapshot) lossOfLastPrimary(set *object.StatefulSet, members int) *OlderData {
	last, primary := set.Status.LastPrimary, v.PrimaryOf(set.Ref())
	if primary != nil {
		last = primary.Spec.Ordinal
	}
	shrinksOrStarts := members < set.Replicas() || set.Replicas() == 0
	if !shrinksOrStarts || members == 0 || last < members {
		return nil
	}
	if primary != nil && v.isUp(primary) && v.isAnyUpBelow(set.Ref(), members) {
		return nil
	}
	for x := range v.VolumesOfMember(set.Ref(), last) {
		if x.Destroyed() || x.Status.InUse.IsZero() {
			continue
		}
		name := object.MemberName(set.Name, last)
		return &OlderData{
			Why:     fmt.Sprintf("scaling %s to %d removes its last primary, %s, which cannot hand over its latest writes", set.Ref().Address(), members, name),
			Advice:  fmt.Sprintf("Scale down when %s and one of the remaining members are both ready. %s", name, adviceToGiveUp(x)),
			Dropped: x.Ref(),
		}
	}
	return nil
}

// isUp reports whether a pod is ready on a node that still reports.
func (v *Snapshot) isUp(p *object.Pod) bool {
	return serves(p) && !v.factsFor(p).unheard
}

// isAnyUpBelow reports whether one of the first members of a set is up as a replica.
func (v *Snapshot) isAnyUpBelow(set object.Ref, members int) bool {
	for p := range v.PodsOf(set) {
		if p.Spec.Ordinal < members && v.isUp(p) && !p.Status.Superseded {
			return true
		}
	}
	return false
}

// returnOfFormerReplicas finds the members of an earlier replicated set that would join a server which has run alone
// since. They could elect one of themselves.
func (v *Snapshot) returnOfFormerReplicas(set, after *object.StatefulSet) *OlderData {
	isSingle := set.Replicas() == 1 && !set.Spec.Replicated && set.Spec.Pod.PrimaryProbe() == nil
	ranAlone := isSingle && set.Status.Rollout.Phase == object.RolloutStable
	if !ranAlone || !after.Spec.Replicated || after.Spec.Pod.PrimaryProbe() == nil {
		return nil
	}
	var blocks []string
	for kept := range v.VolumesOf(set.Ref()) {
		if kept.Spec.Member > 0 && kept.Spec.Node != "" && !kept.Destroyed() && object.UsesVolume(after, kept) {
			blocks = append(blocks, fmt.Sprintf("removed {\n  from = %s\n  lifecycle { destroy = true }\n}", kept.Ref().Address()))
		}
	}
	if len(blocks) == 0 {
		return nil
	}
	return &OlderData{
		Why:    "the added members of " + set.Ref().Address() + " would start with the volumes that they had earlier, which lack the latest writes",
		Advice: "Apply these blocks with one member first, and then delete them again:\n\n" + strings.Join(blocks, "\n"),
	}
}

func adviceToGiveUp(x *object.PersistentVolume) string {
	return fmt.Sprintf("To give up its writes instead, add: removed { from = %s }", x.Ref().Address())
}

// Refusal returns the error for a write with this result.
func (o *OlderData) Refusal() *object.Error {
	return &object.Error{Code: object.CodeGuard, Message: o.Why, Hint: o.Advice}
}
