package consensus

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/state"
)

// ownImage is a snapshot that Raft takes in the background. The library records it as its newest, even if a later one
// has been restored meanwhile. No log has an entry at the index of that one, so the leader would send it to its
// followers again and again, and commit nothing. A restore therefore cancels the snapshot, or waits for its end.
type ownImage struct {
	image     *image
	of        *fsm
	store     *state.Store
	persisted bool
}

// Persist implements raft.FSMSnapshot; it runs concurrently with Apply. Raft closes or cancels the sink.
func (i *ownImage) Persist(to raft.SnapshotSink) error {
	if err := i.image.write(to); err != nil {
		return err
	}
	i.of.replacing <- struct{}{}
	i.persisted = true
	if i.of.store.Load() != i.store {
		return errors.New("a newer snapshot has replaced the state")
	}
	return nil
}

// Release implements raft.FSMSnapshot. Raft calls it after it has recorded the snapshot.
func (i *ownImage) Release() {
	if i.persisted {
		<-i.of.replacing
	}
}
