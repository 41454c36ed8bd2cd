package scheduler

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// unknownWriter returns a node that may write a volume, or have newer data of it, without the state knowing it. After
// a recovery, that is any node that has not finished reporting, unless the state knows on whose disk the data is or will be.
// A node with a leftover or a found copy counts too, because a restore may have given that copy to the volume.
func (s *volumeState) unknownWriter(x *object.PersistentVolume) string {
	if !s.v.Recovery().Follows(&x.Meta) {
		return ""
	}
	anywhere := x.Spec.Source.Remote || x.Spec.Node == "" && x.Spec.Restoration == nil && !x.Refilling()
	for _, n := range s.allNodes() {
		if !s.v.HasReported(n) && (anywhere || n.Name == x.Spec.Node || s.hasSpare(n, x)) {
			return n.Name
		}
	}
	return ""
}

// hasSpare reports whether a node has a leftover or a found copy of a volume's data.
func (s *volumeState) hasSpare(n *object.Node, x *object.PersistentVolume) bool {
	for y := range s.v.VolumesOf(n.Ref()) {
		if (y.Spec.Leftover || y.Unclaimed()) && y.Spec.Source.DataID() == x.Spec.Source.DataID() {
			return true
		}
	}
	return false
}

// foundNamesake returns found data of another volume that has had the name of an unwritten volume of a recovered state,
// or nil. For example, the state was saved before db-0 first started. Its volume was then deleted, created again under
// another ID, and written. A node refuses to start a pod without its data only if the state says that there is some.
func (s *volumeState) foundNamesake(x *object.PersistentVolume) *object.PersistentVolume {
	startsEmpty := x.Status.InUse.IsZero() && !x.Spec.Source.Imported && !x.Spec.Source.Rejoin
	if !startsEmpty || !s.v.Recovery().Follows(&x.Meta) {
		return nil
	}
	for y := range state.All[*object.PersistentVolume](s.v, object.KindVolume, state.InNamespace(x.Namespace)) {
		name, isCopy := y.CopyOf()
		foundLater := y.Created > x.Created // earlier data was already listed when the volume was declared
		if isCopy && name == x.Name && foundLater && y.Spec.Source.DataID() != x.Spec.Source.DataID() {
			return y
		}
	}
	return nil
}

// awaitsData returns why a pod cannot start on a volume that lacks its data, or "".
func (s *volumeState) awaitsData(x *object.PersistentVolume) string {
	if x.Spec.Restoration == nil {
		if found := s.foundNamesake(x); found != nil {
			return fmt.Sprintf("waits until you choose the data of %s: it may be empty, and other data with its name was found on %s. To use that data: %s. To discard it: berth delete -n %s volume/%s",
				x.Ref().Address(), found.Spec.Node, object.UseCopy(found.Ref(), x.Name), found.Namespace, found.Name)
		}
		return ""
	}
	if x.AwaitsSource() {
		return "waits until the newest data of " + x.Ref().Address() + " is found; see berth why -n " + x.Namespace + " volume/" + x.Name
	}
	set, ok := state.Find[*object.StatefulSet](s.v, x.Spec.Of)
	if !ok {
		return ""
	}
	donor := !x.Rejoining() || !set.Spec.Replicated
	for y := range s.v.VolumesOf(set.Ref()) {
		for q := range s.v.PodsMounting(y.Ref()) {
			if y.Replaces(q) && y.Spec.Source.Restored.Equal(x.Spec.Source.Restored) {
				return "waits until pod " + q.Name + " has ended: the set is restored as a whole"
			}
			works := q.Status.Ready || set.Spec.Start == "together" && q.Status.Phase == object.PodRunning && !y.Rejoining()
			donor = donor || works && q.Owner == set.Ref() && !q.Terminal() && !q.Spec.Stop && !y.Replaces(q)
		}
	}
	if !donor {
		return "waits until a member with data is ready: " + x.Ref().Address() + " is empty, and gets its data from the other members"
	}
	return ""
}

// restoreLimits returns where a volume may go that has lost its node: not to the nodes of the members that it was
// apart from, unless a user has chosen its node.
func (s *volumeState) restoreLimits(x *object.PersistentVolume) (out limits) {
	out = append(s.dumpLimits(x), s.archiveLimits(x)...)
	r := x.Spec.Restoration
	if r == nil {
		return out
	}
	var older []string
	for _, n := range s.allNodes() {
		if x.Rejoining() && n.Format() < object.RestorationSince {
			older = append(older, n.Name)
		}
	}
	if len(older) > 0 {
		out = limits{notOn(older, "of an older release, which does not set BERTH_REJOIN")}
	}
	if _, ok := s.v.Get(object.Ref{Kind: object.KindNode, Name: r.Target}); ok {
		return append(out, onlyOn([]string{r.Target}, "not the node that was chosen for "+x.Ref().Address()))
	}
	if taken := s.nodesApartFrom(x); len(taken) > 0 {
		out = append(out, notOn(taken, "with the data of another member (add a node, or run "+object.RestoreCommand(x.Ref())+" --to NODE)"))
	}
	return out
}

// dumpLimits keeps a volume that waits for a dump off the nodes that cannot load one.
func (s *volumeState) dumpLimits(x *object.PersistentVolume) limits {
	if !x.Refilling() || !x.Spec.Task.Backup.NeedsPod() {
		return nil
	}
	var older []string
	for _, n := range s.allNodes() {
		if n.Format() < x.Spec.Task.Backup.NodeFormat() {
			older = append(older, n.Name)
		}
	}
	return limits{notOn(older, "of an older release, which cannot load a dump")}
}

// nodesApartFrom returns the nodes of the members that were on other nodes than a volume when it was lost.
func (s *volumeState) nodesApartFrom(x *object.PersistentVolume) (nodes []string) {
	r := x.Spec.Restoration
	if r == nil || r.Node == "" || r.Target != "" || x.Spec.Source.Remote {
		return nil
	}
	set, ok := state.Find[*object.StatefulSet](s.v, x.Spec.Of)
	if !ok {
		return nil
	}
	for y := range s.v.VolumesOf(set.Ref()) {
		apart := y.Spec.Member != x.Spec.Member && y.Spec.Member < set.Replicas() && !slices.Contains(r.Beside, y.Spec.Member)
		if node := cmp.Or(y.Spec.Node, s.claimed[y.Ref()]); apart && node != "" && !y.Destroyed() && !y.Spec.Source.Remote {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
