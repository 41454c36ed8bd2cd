package simulation

import (
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
)

// markLeftover does what storage.MarkSuperseded does on a real node.
func (w *world) markLeftover(m *machine, x *object.PersistentVolume) {
	source := x.Spec.Source
	if _, used := m.data[source.ID]; used && x.Spec.Leftover && !source.Imported {
		w.disks.handed[source.ID] = max(w.disks.handed[source.ID], source.Epoch)
	}
}

// After the state was saved, a restore takes a volume to its leftover on another node. In some seeds that node is then
// lost with the masters, while the node with the replaced data survives.
func TestRecoveryAfterARestoreToAnotherNode(t *testing.T) {
	for seed := range seeds.Each(t, 16) {
		a, _ := withShards(t, seed)
		name := []string{"ledger-1-data", "shards-0-data"}[seed%2]
		volume := func() *object.PersistentVolume {
			return a.volumesWith(func(x *object.PersistentVolume) bool { return x.Name == name })[0]
		}
		for range 10 {
			if len(a.volumesWith(func(x *object.PersistentVolume) bool { return x.Spec.Leftover })) == 0 {
				a.moveRecord(volume())
				a.comeToRest()
			}
		}
		a.writeEverywhere()
		saved, at := a.state(), a.now
		a.returnToLeftover(volume())
		a.writeEverywhere()
		if a.recoverFrom(saved, at); a.failure != nil {
			t.Errorf("Seed %d fails: %s: %s", seed, a.failure.invariant, a.failure.detail)
		}
	}
}
