package nodereport

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Scan returns the history for which a node has yet to report all of its data, or "". format is the cluster's.
func Scan(v *state.Snapshot, node string, format int) object.History {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node})
	if !ok || format < object.RestorationSince || n.Status.Resync.Undecided() || n.Status.Scanned == v.History() {
		return ""
	}
	return v.History()
}

// compareScan compares all data of a node with a state that was turned back. A volume whose data proves to be
// outdated waits for a source again, and its node has to report once more, so that this data is among the sources.
// So is data that was used again after the state had it as found, left behind or destroyed: that object is deleted,
// and the data is found with its present version. The object of a copy that no longer exists is deleted too, so that it
// is not taken for a source. It returns false if the reporting node has to report again.
func compareScan(v *state.Snapshot, c *object.Changeset, node string, found []object.FoundVolume) (complete bool) {
	byData, again := map[string][]*object.FoundVolume{}, map[string]bool{}
	for i := range found {
		byData[found[i].Source.DataID()] = append(byData[found[i].Source.DataID()], &found[i])
		if hasStaleObject(v, &found[i]) {
			datasource.Absorb(v, c, found[i].Source.ID, c.Time)
			again[node] = true
		}
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if x.Spec.Leftover || x.Unclaimed() || x.Moving() || x.GoesWithNode() {
			continue
		}
		var after *object.PersistentVolume
		for _, data := range byData[x.Spec.Source.DataID()] {
			if !outdates(v, node, data, x) {
				continue
			}
			if after == nil {
				after = datasource.LoseOutdated(v, x, c.Time)
				if isLate(v, data, x) {
					after.Spec.Restoration.Lost = x.Spec.Restoration.Lost
				}
			}
			next := data.Source.Version()
			if next.ID, next.Epoch = "", next.Epoch+1; data.Moved && next.Compare(after.Spec.Restoration.Lost) > 0 {
				after.Spec.Restoration.Lost = next
			}
			again[node] = again[node] || data.Source.ID == x.Spec.Source.ID
		}
		if after != nil {
			c.Update(x, after)
			again[x.Spec.Node] = again[x.Spec.Node] || !x.AwaitsSource()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(again)) {
		if n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: name}); ok && again[name] && name != node {
			status := n.Status
			status.Scanned = ""
			c.SetStatus(n, &status)
		}
	}
	return !again[node]
}

// hasStaleObject reports whether an unused volume stands for data that its node has in a later version, or has deleted
// after a move. Found data that has its own name stays in the latter case, so that its declaration does not start empty.
func hasStaleObject(v *state.Snapshot, data *object.FoundVolume) bool {
	return !data.Partial && slices.ContainsFunc(slices.Collect(v.VolumesWithData(data.Source.ID)), func(x *object.PersistentVolume) bool {
		order := data.Source.Version().Compare(x.Spec.Source.Version())
		if _, isCopy := x.CopyOf(); data.Gone {
			return (isCopy || x.Destroyed()) && order >= 0
		}
		return (x.Unclaimed() || x.Destroyed()) && order > 0
	})
}

// isLate reports whether a volume has gone back to a backup since the state was turned back, without anything knowing
// of this newer data. The state did not know its node, so nothing has waited for it.
func isLate(v *state.Snapshot, data *object.FoundVolume, x *object.PersistentVolume) bool {
	r, has, restored := x.Spec.Restoration, data.Source.Version(), x.Spec.Source.Restored
	if r == nil || data.Moved || restored.Before(v.History().Began()) || has.Compare(r.Lost) <= 0 {
		return false
	}
	for y := range v.VolumesWithData(has.ID) {
		if !y.CreatedAt.After(restored) {
			return false // the restore has passed it over
		}
	}
	if r.Backup != nil {
		return has.Compare(r.Backup.Of) >= 0
	}
	return x.Spec.Source.Rejoin && slices.ContainsFunc(slices.Collect(v.VolumesOf(x.Spec.Of)), func(y *object.PersistentVolume) bool {
		return datasource.WentBackAfter(y, has)
	})
}

// outdates reports whether data on a node shows that a volume has had a later version than the state knows.
func outdates(v *state.Snapshot, node string, data *object.FoundVolume, x *object.PersistentVolume) bool {
	has, known := data.Source.Version(), x.Spec.Source.Version()
	switch r := x.Spec.Restoration; {
	case data.Partial, has.ID != known.ID && datasource.IsOwned(v, has.ID, x): // the latter has become a volume of its own
		return false
	case x.AwaitsSource():
		return data.Moved && has.Compare(r.Lost) >= 0
	case has.ID == known.ID:
		return has.Compare(known) > 0 || data.Moved && has.Compare(known) == 0 || !data.Gone && x.Spec.Node == ""
	}
	return has.Compare(known) > 0 || isLate(v, data, x)
}
