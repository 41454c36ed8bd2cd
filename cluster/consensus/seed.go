package consensus

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// NextHistory returns the ID of a history that replaces another.
func NextHistory(after object.History, now time.Time) object.History {
	return after.Next(now, rand.Text()[:6])
}

// FirstIndex returns the index at which a recovered cluster continues after a saved one. It is above every index that
// the former masters can have reached, even if they were recovered in the meantime. So clients of all releases list
// again, and no version or creation index is used twice. The index follows the clock at a rate that no log reaches,
// and stays exact in JSON numbers for thousands of years.
func FirstIndex(saved uint64, now time.Time) uint64 {
	const (
		perSecond = 1 << 16
		leastGap  = 1 << 32 // in case the clock is wrong
	)
	epoch := time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC)
	return max(saved+leastGap, uint64(max(0, now.Unix()-epoch.Unix()))*perSecond)
}

// Seed creates the Disk storage of a new Raft group, whose only member starts with a state and never has an empty
// one. The directory must not exist.
func Seed(dir string, self object.Master, v *state.Snapshot) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	snapshots, err := openSnapshots(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	const term = 1
	members := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(self.Name), Address: joinAddress(self.Raft, self.API)}}}
	_, encoder := raft.NewInmemTransport("")
	sink, err := snapshots.Create(raft.SnapshotVersionMax, v.Index(), term, members, v.Index(), encoder)
	if err != nil {
		return err
	}
	if err := (&image{format: byte(object.Format), view: v}).Persist(sink); err != nil {
		return err
	}
	log, err := openBolt(filepath.Join(dir, LogFile), false)
	if err != nil {
		return err
	}
	if err := errors.Join(log.SetUint64(keyCurrentTerm, term), log.Close()); err != nil {
		return err
	}
	return errors.Join(group{ID: v.History()}.write(dir), membership{State: memberActive}.write(dir))
}

// CheckStopped returns an error if a master runs on a Disk storage.
func CheckStopped(dir string) error {
	path := filepath.Join(dir, LogFile)
	if used, err := checkFile(path); err != nil || !used {
		return nil // no master can have opened it
	}
	log, err := openBolt(path, true)
	if err != nil {
		return err
	}
	return log.Close()
}

// ReadDisk returns the state in the Disk storage of a stopped master, and changes nothing. The state includes
// entries of which the master did not know whether they were committed. Backup.Time is that of the last entry.
func ReadDisk(dir string) (b Backup, v *state.Snapshot, err error) {
	path := filepath.Join(dir, LogFile)
	if _, err := checkFile(path); err != nil {
		return b, nil, unreadable("Raft log", path, err)
	}
	log, err := openBolt(path, true)
	if err != nil {
		return b, nil, err
	}
	defer log.Close()
	var failure error
	f := newFSM(1, func(err error) { failure = err })
	from, err := restoreNewest(dir, f)
	if err != nil {
		return b, nil, err
	}
	last, err := log.LastIndex()
	if err != nil {
		return b, nil, unreadable("Raft log", path, err)
	}
	members := from.Configuration
	for i := from.Index + 1; i <= last && failure == nil; i++ {
		var entry raft.Log
		if failure = log.GetLog(i, &entry); failure != nil {
			failure = fmt.Errorf("entry %d: %w", i, failure)
			break
		}
		if entry.Type == raft.LogConfiguration {
			members = raft.DecodeConfiguration(entry.Data)
		}
		f.Apply(&entry)
		b.Time = entry.AppendedAt.UTC()
	}
	if failure != nil {
		return b, nil, unreadable("Raft log", path, failure)
	}
	if info, err := os.Stat(path); err == nil && b.Time.IsZero() {
		b.Time = info.ModTime().UTC()
	}
	v = f.store.Load().Snapshot()
	b.Index, b.Masters = v.Index(), apiAddresses(members.Servers)
	return b, v, nil
}

// restoreNewest loads the newest undamaged snapshot of a Disk storage, if there is one, and returns its description.
func restoreNewest(dir string, f *fsm) (raft.SnapshotMeta, error) {
	snapshots, err := openSnapshots(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	list, err := snapshots.List()
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	for _, meta := range list {
		_, r, err := snapshots.Open(meta.ID)
		if err != nil {
			continue // the log goes back to the older one
		}
		if err := f.Restore(r); err != nil {
			return *meta, unreadable("snapshot", filepath.Join(snapshots.dir, meta.ID), err)
		}
		return *meta, nil
	}
	return raft.SnapshotMeta{}, nil
}
