package consensus

import (
	"bytes"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// slowSnapshots holds back the next snapshot until its gate is closed.
type slowSnapshots struct {
	raft.SnapshotStore
	gate *atomic.Pointer[chan struct{}]
}

func (s slowSnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(v, index, term, c, at, t)
	if gate := s.gate.Swap(nil); gate != nil {
		<-*gate
	}
	return sink, err
}

func TestRestoreOvertakesASnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var next atomic.Pointer[chan struct{}]
		c := newCluster(t, 3, func(string) Storage {
			s := Memory()
			s.memory.snapshots = slowSnapshots{s.memory.snapshots, &next}
			return s
		}, patient)
		ctx, l, behind := context10(t), c.leader(), c.follower().config.ID
		if _, err := l.Propose(ctx, create(configMap("a", "saved"))); err != nil {
			t.Fatal(err)
		}
		var saved bytes.Buffer
		if _, err := l.Save(&saved, "test"); err != nil {
			t.Fatal(err)
		}
		c.kill(behind)

		gate := make(chan struct{})
		next.Store(&gate)
		periodic := l.raft.Snapshot()
		synctest.Wait()
		if _, err := l.Restore(ctx, &saved, "test"); err != nil {
			t.Fatal(err)
		}
		close(gate)
		if periodic.Error() == nil {
			t.Fatalf("Raft has recorded a snapshot from before the restore as its newest: %v", l.raft.Stats())
		}
		if _, err := l.Propose(ctx, create(configMap("b", "later"))); err != nil {
			t.Fatal(err)
		}
		c.start(behind)
		c.converge()
	})
}
