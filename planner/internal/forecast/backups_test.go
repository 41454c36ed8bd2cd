package forecast

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestNewVolumeOnBtrfsNeedsNoStop(t *testing.T) {
	node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{SnapshotClasses: []string{"btrfs"}}}
	backup := &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "shop", Name: "all"}, Spec: object.BackupSpec{Volumes: []string{"*"}}}
	writer := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "db"}}
	writer.SetTemplate(object.PodTemplate{
		Volumes:    []object.Volume{{Name: "data", Volume: "data"}},
		Containers: []object.Container{{Name: "db", Mounts: []object.Mount{{Volume: "data", Path: "/data"}}}},
	})
	for class, want := range map[string]object.BackupMethod{"btrfs": object.BackupBySnapshot, "": object.BackupByStop} {
		x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "data"}, Spec: object.PersistentVolumeSpec{Node: "n1", Class: class}}
		v := state.Load(1, []object.Object{node, backup, writer, x}).Snapshot()
		if got := backupsOf(v, scope{backup.Ref(): true}, nil); len(got) != 1 || got[0].Method != want {
			t.Errorf("the class %q: %+v", class, got)
		}
	}
}

func TestForecastShowsOnlyUsableBackups(t *testing.T) {
	x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "data"}}
	x.Status.Backup = &object.BackupCopy{Volume: object.Ref{Kind: object.KindVolume, Namespace: "other", Name: "data"}, Time: time.Unix(1e9, 0)}
	if c := changeOf(x); !c.Backup.IsZero() {
		t.Errorf("the backup of other data is shown: %+v", c)
	}
}
