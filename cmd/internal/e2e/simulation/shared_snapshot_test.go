package simulation

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const sharedVolumeText = `
berth { stack = "db" }
volume "shared" {
  size   = "1Gi"
  shared = true
}
stateful_set "db" {
  replicas = 3
  pod {
    container "main" {
      image = "db:1"
      mount "shared" { path = "/shared" }
    }
    volume "shared" { volume = volume.shared.name }
  }
}
`

// The snapshot of a volume that all members write stops all of them, although none is down before.
func TestSnapshotOfSharedVolumeNeedsConsent(t *testing.T) {
	d := newDice(0, 0, 1)
	a := actor{world: newWorld(newMasters(t), 1<<16, d), dice: d}
	if !a.commit(a.planFiles("apply", "db", files{"main.hcl": sharedVolumeText}, "")) {
		t.Fatal("the plan was refused: ", a.steps)
	}
	a.rest()
	snapshot := func(allowOutage bool) error {
		ref := object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: "shared"}
		x, _ := state.Find[*object.PersistentVolume](a.state(), ref)
		x = x.Clone().(*object.PersistentVolume)
		x.Spec.Task = &object.VolumeTask{Do: object.VolumeSnapshot, Snapshot: "monday", AllowOutage: allowOutage}
		a.atRest = false
		return a.masters.put(x)
	}
	if err := contains(fmt.Sprint(snapshot(false)), "would cause an outage"); err != nil {
		t.Fatal("the snapshot was not refused: ", err)
	}
	if err := snapshot(true); err != nil {
		t.Fatal(err)
	}
	if a.finish(); a.failure != nil {
		t.Fatal(a.report())
	}
}
