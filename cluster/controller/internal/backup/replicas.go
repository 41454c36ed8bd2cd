package backup

import (
	"strconv"
	"strings"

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
