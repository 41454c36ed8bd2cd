package backup

import (
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// unreadyMembers returns the members of a volume's set that may lack writes now, for object.BackupCopy. Any set can be
// declared as replicated after a loss.
func (r *reconciler) unreadyMembers(x *object.PersistentVolume) string {
	set, ok := state.Find[*object.StatefulSet](r.State, x.Spec.Of)
	if !ok {
		return ""
	}
	ready := map[int]bool{}
	for p := range r.State.PodsOf(set.Ref()) {
		ready[p.Spec.Ordinal] = ready[p.Spec.Ordinal] || p.Status.Ready && !p.Terminal()
	}
	var members []string
	for i := range max(set.Replicas(), x.Spec.Member+1) {
		if !ready[i] {
			members = append(members, strconv.Itoa(i))
		}
	}
	return strings.Join(members, " ")
}

// sharingDumps returns the volumes of the other members for which a dump of a volume is as good as their own.
func (r *reconciler) sharingDumps(x *object.PersistentVolume) (others []*object.PersistentVolume) {
	set, ok := state.Find[*object.StatefulSet](r.State, x.Spec.Of)
	hasRoles := ok && set.Spec.Replicated && set.Spec.Pod.PrimaryProbe() != nil
	if !hasRoles || x.Spec.Member >= set.Replicas() || !x.DeclaredBackup(set).Dumps() {
		return nil
	}
	for y := range r.State.VolumesOf(set.Ref()) {
		isReplica := y.Spec.As == x.Spec.As && y.Spec.Member != x.Spec.Member && y.Spec.Member < set.Replicas()
		if isReplica && r.saves(y) {
			others = append(others, y)
		}
	}
	return others
}

// savedInPlaceOf returns the volume of the primary if its dump is also the backup of x, and otherwise x.
func (r *reconciler) savedInPlaceOf(x *object.PersistentVolume) *object.PersistentVolume {
	for _, y := range r.sharingDumps(x) {
		if volume.WrittenByPrimary(r.State, y) && volume.CommandNode(r.State, y, true) != "" {
			return y
		}
	}
	return x
}
