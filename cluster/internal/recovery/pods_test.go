package recovery

import (
	"testing"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/internal/nodereport"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// setOnN1 returns the objects of a stateful set whose only member runs on n1, and that member.
func setOnN1(t *testing.T) (objects []object.Object, member *object.Pod) {
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"}}
	set.Spec.Replicas = 1
	set.Spec.Pod.Containers = []object.Container{{Name: "main", Image: "db:1", Mounts: []object.Mount{{Volume: "data", Path: "/data"}}}}
	set.Spec.Pod.Volumes = []object.Volume{{Name: "data", Size: 1 << 20}}
	store := state.Load(1, []object.Object{set})
	for index := uint64(2); index < 6; index++ {
		for _, c := range controller.All() {
			if c.Name() != string(object.KindStatefulSet) {
				continue
			}
			result, err := c.Reconcile(store.Snapshot(), set.Ref(), noon)
			if err == nil {
				_, err = store.Apply(index, result.Changes)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	var volume *object.PersistentVolume
	for _, k := range object.Kinds() {
		for o := range store.Snapshot().List(k.Kind) {
			switch o := o.(type) {
			case *object.Pod:
				member = o
			case *object.PersistentVolume:
				volume = o
			}
			objects = append(objects, o)
		}
	}
	volume.Spec.Node = "n1"
	volume.Spec.Source.ID = "saved"
	member.Spec.Node = "n1"
	member.Spec.Volumes[0].Source = volume.Spec.Source
	member.Status = object.PodStatus{Phase: object.PodRunning, Ready: true}
	return objects, member
}

func TestMovedMemberIsAdoptedBeforeAnyControllerRuns(t *testing.T) {
	objects, saved := setOnN1(t)
	store := withoutN1(t, objects...).Fork()

	moved, volume := *saved, saved.Spec.Volumes[0]
	volume.Source = object.VolumeSource{ID: "moved", Origin: volume.Source.ID, Epoch: 1}
	moved.Created = 50
	moved.Spec.Node = "n2"
	moved.Spec.Volumes = []object.PodVolume{volume}
	report := object.Report{Node: "n2", Status: &object.NodeStatus{}, Inventory: &object.Inventory{Pods: []*object.Pod{&moved}}}
	changes := object.Changeset{Time: noon}
	nodereport.Write(store.Snapshot(), &changes, nodereport.Sender{Node: "n2", Format: object.Format}, report, object.Format)
	if _, err := store.Apply(101, changes); err != nil {
		t.Fatal(err)
	}
	if row, ok := state.Find[*object.Pod](store.Snapshot(), moved.Ref()); !ok || row.Created != moved.Created {
		t.Errorf("the node would stop its pod, because the state has %+v", row)
	}
}
