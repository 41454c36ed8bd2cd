package master

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/internal/nodereport"
	"github.com/berthdev/berth/cluster/internal/recovery"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

// Recovery has the decisions of an administrator about a saved state.
type Recovery struct {
	Saved     time.Time  // when the state was saved
	LostNodes []string   // names, or "all"
	Revoke    []string   // holders, serial numbers, IDs of tokens, "unknown" or "all"
	Stores    api.Survey // of the saved state
}

// Recover returns the state from which a new master continues after a saved one, for consensus.Seed.
func Recover(saved *state.Snapshot, keys *seal.Keyring, r Recovery, now time.Time) (*state.Snapshot, error) {
	if err := checkSecrets(saved, keys); err != nil {
		return nil, err
	}
	index := consensus.FirstIndex(saved.Index(), now)
	return recovery.Prepare(saved, recovery.Request{
		History: consensus.NextHistory(saved.History(), now), LostNodes: r.LostNodes, Revoke: r.Revoke, Stores: r.Stores,
		Recovery: object.Recovery{Time: now.UTC(), Index: index, Saved: r.Saved},
	}, index, now)
}

// AwaitingRestore returns the state of a new master that has the keys of an earlier cluster, for consensus.Seed.
func AwaitingRestore(now time.Time) (*state.Snapshot, error) {
	index := consensus.FirstIndex(0, now)
	return recovery.Prepare(state.New().Snapshot(), recovery.Request{
		History: consensus.NextHistory("", now), Recovery: object.Recovery{Time: now.UTC(), Index: index, Empty: true},
	}, index, now)
}

// ValidCredentials returns the people who have a valid certificate in a state, and the tokens that can be used.
func ValidCredentials(v *state.Snapshot, now time.Time) (holders []string, tokens []*object.Token) {
	return recovery.Credentials(v, now)
}

// SkippedRuns describes the runs of a job in a saved state that Recover does not start or continue.
func SkippedRuns(job *object.Job, now time.Time) []string { return recovery.SkippedRuns(job, now) }

// Restore replaces the state on all masters. On masters that were waiting for it, that is a recovery.
func (c Cluster) Restore(ctx context.Context, r io.Reader) error {
	_, err := c.m.node.RestoreWith(ctx, r, c.id(), func(b consensus.Backup, saved *state.Snapshot) (*state.Snapshot, error) {
		if err := checkSecrets(saved, c.m.config.Keys); err != nil {
			return nil, err
		}
		present := c.Snapshot()
		founded := present.Recovery()
		switch {
		case founded != nil && founded.Empty:
			index := max(present.Index(), saved.Index()) + 1
			return recovery.Prepare(saved, recovery.Request{History: saved.History(), Recovery: object.Recovery{Time: founded.Time, Index: index, Saved: b.Time}}, index, c.m.config.Now())
		case c.Format() >= object.FoundVolumesSince:
			return nodereport.KeepNewerData(saved, present, "master/restore", c.m.config.Now())
		}
		return saved, nil
	})
	return err
}

// checkSecrets returns an error unless the keys decrypt all secrets of a saved state.
func checkSecrets(v *state.Snapshot, keys *seal.Keyring) error {
	if keys == nil {
		return nil
	}
	var failure error
	for _, k := range object.Kinds() {
		for o := range v.List(k.Kind) {
			if failure == nil {
				failure = keys.CheckSaved(o)
			}
		}
	}
	var cause *object.Error
	if !errors.As(failure, &cause) {
		return failure
	}
	return &object.Error{Code: object.CodeInvalid, Message: "the keyring cannot decrypt the secrets of the saved state: " + cause.Ref.String() + ": " + cause.Message,
		Hint: "Nothing was changed. Use the keys/keyring.json that the masters had when the state was saved, with berth cluster recover."}
}

// Peer returns the address of this master's Raft, and its group.
func (c Cluster) Peer() (address string, group object.History) {
	return c.m.node.RaftAddress(), c.m.node.Group()
}

// Meet introduces this master to another one, of which Cluster.Peer has returned the address and group. If that group
// has replaced this master's, Run ends with an error.
func (m *Master) Meet(ctx context.Context, address string, group object.History) error {
	if err := m.node.MeetGroup(group); err != nil {
		return err
	}
	return m.node.Greet(ctx, address)
}
