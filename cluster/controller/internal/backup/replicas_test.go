package backup

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A set may be declared as replicated only after the loss, when its backups exist.
func TestBackupOfAnySetRecordsUnreadyMembers(t *testing.T) {
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"}, Spec: object.StatefulSetSpec{Replicas: 2}}
	ready := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: "db-0", Owner: set.Ref()}, Status: object.PodStatus{Ready: true}}
	r := &reconciler{Work: reconcile.NewWork("backup", state.Load(1, []object.Object{set, ready}).Snapshot(), time.Time{})}
	if got := r.unreadyMembers(object.NewOwnVolume(set.Ref(), 0, "", &object.Volume{Name: "data"})); got != "1" {
		t.Errorf("the unready members are %q", got)
	}
}
