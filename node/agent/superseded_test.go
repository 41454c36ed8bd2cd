package agent_test

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/storage"
)

// Masters that were recovered from a state before a restore must not start a pod on the data that it has replaced.
func TestDataThatARestoreHasReplacedIsOutdated(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		const id = "default.db-0-data.1"
		tpl, bind := member(id)
		ref := w.m.create("db-0", tpl, bind)
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		w.m.remove(ref)
		w.m.keepVolume(100 << 20)
		w.m.editVolume(func(s *object.PersistentVolumeSpec) { s.Leftover, s.Destroyed = true, time.Now() })
		time.Sleep(10 * time.Second)

		if moved := w.data.(*storage.Storage).Moved(); len(moved) != 1 || moved[0].ID != id {
			t.Errorf("a scan would report %v as outdated", moved)
		}
		w.m.editVolume(func(s *object.PersistentVolumeSpec) { s.Leftover, s.Destroyed = false, time.Time{} })
		ref = w.m.create("db-0", tpl, bind)
		w.m.wait(w.t, ref, time.Minute, "refused", func(s object.PodStatus) bool { return s.Reason == object.ReasonVolume })
		w.m.remove(ref)

		chosenAgain := func(p *object.Pod) { p.Spec.Volumes[0].Source.Epoch++ }
		w.m.wait(w.t, w.m.create("db-0", tpl, bind, chosenAgain), time.Minute, "ready", ready)
	})
}
