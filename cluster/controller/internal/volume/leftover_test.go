package volume

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestReplacedDataIsKeptWhileItsSetIsRestored(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := began.Add(object.DefaultRetain.D())
	for name, tc := range map[string]struct {
		change func(other, left *object.PersistentVolume)
		kept   bool
	}{
		"the restore has finished": {func(other, _ *object.PersistentVolume) { other.Spec.Task = nil }, false},
		"a member downloads":       {func(_, _ *object.PersistentVolume) {}, true},
		"a member copies": {func(other, _ *object.PersistentVolume) {
			other.Spec.Task, other.Spec.Source.Rejoin, other.Spec.Restoration = nil, true, &object.Restoration{}
		}, true},
		"a user has purged it": {func(_, left *object.PersistentVolume) { left.Spec.Destroyed = now }, false},
	} {
		t.Run(name, func(t *testing.T) {
			set := object.Ref{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"}
			x, other := object.NewOwnVolume(set, 0, "", &object.Volume{Name: "data"}), object.NewOwnVolume(set, 1, "", &object.Volume{Name: "data"})
			x.Spec.Source, other.Spec.Source = object.VolumeSource{ID: "restored", Origin: "replaced"}, object.VolumeSource{ID: "other"}
			other.Spec.Task = other.RefillTask(object.BackupCopy{ID: "saved"}, began)
			left := object.NewLeftover(x.Ref(), object.VolumeLocation{Node: "n1", Source: object.VolumeSource{ID: "replaced"}}, 1, began, now)
			tc.change(other, left)
			v := state.Load(1, []object.Object{x, other, left, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}}}).Snapshot()
			r, err := Controller{}.Reconcile(v, left.Ref(), now)
			if err != nil || len(r.Changes.Changes) != 1 {
				t.Fatalf("got %+v and the error %v", r.Changes, err)
			}
			if after := r.Changes.Changes[0].Object.Object.(*object.PersistentVolume); (after.Spec.Task == nil && after.Spec.Until.After(now)) != tc.kept {
				t.Errorf("it is kept until %s, and has the task %+v", after.Spec.Until, after.Spec.Task)
			}
		})
	}
}
