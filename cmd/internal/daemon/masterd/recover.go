package masterd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/master"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

// Saved is a state that a cluster can be recovered from, with its keys.
type Saved struct {
	consensus.Backup
	State *state.Snapshot

	keys   *seal.Keyring
	stores api.Survey // see SurveyStores
	ca     *pki.CA
	files  map[string][]byte // of both, by their paths in a data directory
}

// ReadSnapshot reads a snapshot file, and the keys/ and pki/ of a master from a directory.
func ReadSnapshot(file, keys string) (*Saved, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	s := &Saved{}
	if s.Backup, s.State, err = consensus.ReadBackup(f, ""); err != nil {
		return nil, err
	}
	if err := s.readKeys(keys); err != nil {
		return nil, err
	}
	if s.Cluster != "" && s.Cluster != s.keys.Cluster() {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the snapshot is of cluster %s, but the keys in %s are of cluster %s", s.Cluster, keys, s.keys.Cluster()),
			Hint: "Nothing was changed. Use the keys of a master of the snapshot's cluster."}
	}
	s.Cluster = s.keys.Cluster()
	return s, nil
}

// ReadOwn reads the state of this master, which must be stopped.
func (c *Config) ReadOwn() (s *Saved, err error) {
	if !c.HasLog() {
		return nil, &object.Error{Code: object.CodeNotFound, Message: c.Data + " has no Raft log of a master", Hint: "Run this on a surviving master, or recover from a backup with --from, or from a file with --snapshot."}
	}
	s = &Saved{}
	if s.Backup, s.State, err = consensus.ReadDisk(c.raftDir()); err != nil {
		return nil, err
	}
	if err := s.readKeys(c.Data); err != nil {
		return nil, err
	}
	s.Cluster = s.keys.Cluster()
	return s, nil
}

// readKeys reads the keyring and the CA from a directory, which is not needed afterwards.
func (s *Saved) readKeys(dir string) (err error) {
	if s.keys, err = seal.Open(filepath.Join(dir, "keys")); err == nil {
		s.ca, err = pki.Files{Dir: filepath.Join(dir, "pki")}.CA()
	}
	s.files = map[string][]byte{}
	for _, name := range []string{"keys/keyring.json", "pki/ca.crt", "pki/ca.key"} {
		if err == nil {
			s.files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
	}
	if err != nil {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "cannot read the cluster's keys: %w", err)
		e.Hint = "Nothing was changed. A snapshot needs the directories keys and pki of one of its masters. Name the directory that holds them with --keys."
		return e
	}
	return nil
}

// Recovered returns the state from which the cluster would continue.
func (s *Saved) Recovered(lostNodes, revoke []string) (*state.Snapshot, error) {
	return master.Recover(s.State, s.keys, master.Recovery{Saved: s.Time, LostNodes: lostNodes, Revoke: revoke, Stores: s.stores}, time.Now())
}

// Issued reports whether a machine's certificate is of the saved state's cluster.
func (s *Saved) Issued(id *pki.Identity) bool {
	theirs, err := pki.Leaf(id.TrustedPEM())
	ours, _ := pki.Leaf(s.ca.CertPEM())
	return err == nil && theirs.Subject.CommonName == ours.Subject.CommonName // a rotation keeps the name
}

// CheckRecovery returns an error if the data directory belongs to another cluster, or to a running master.
func (c *Config) CheckRecovery(s *Saved) error {
	keys, err := seal.Open(filepath.Join(c.Data, "keys"))
	if err == nil && keys.Cluster() != s.Cluster {
		return &object.Error{Code: object.CodeExists, Message: fmt.Sprintf("%s has the data of cluster %s, and the saved state is of cluster %s", c.Data, keys.Cluster(), s.Cluster),
			Hint: "Nothing was changed. Choose another directory with --data, or stop that master and move its directory away."}
	}
	return consensus.CheckStopped(c.raftDir())
}

// A recovery replaces several entries of the data directory, which may be a mount point and so cannot be renamed
// itself. The new entries are written to stagingDir. Renaming that to committedDir commits the recovery: from then on,
// any start of the master completes it by moving them into place.
const (
	stagingDir   = "recovery.tmp"
	committedDir = "recovery.committed"
	// formerPrefix begins the name of the directory that keeps the replaced entries.
	formerPrefix = "before-recovery-"
)

// FormerDir returns where Recover moves the files that it replaces.
func (c *Config) FormerDir(v *state.Snapshot) string {
	return filepath.Join(c.Data, formerPrefix+string(v.History()))
}

// Recover makes the data directory that of the only master of a cluster with the result of Saved.Recovered. It
// deletes nothing. After a crash, the directory either is unchanged or starts as the recovered master.
func (c *Config) Recover(s *Saved, v *state.Snapshot) error {
	if err := c.CheckRecovery(s); err != nil {
		return err
	}
	if err := c.stage(s, v); err != nil {
		return errors.Join(fmt.Errorf("cannot write the recovered master, so nothing was changed: %w", err), os.RemoveAll(filepath.Join(c.Data, stagingDir)))
	}
	return c.commit(durable.Move)
}

// mover renames a file or directory. Each call is a step at which a recovery can be interrupted.
type mover func(from, to string) error

// commit replaces the entries of the data directory with those in stagingDir.
func (c *Config) commit(move mover) error {
	if err := move(filepath.Join(c.Data, stagingDir), filepath.Join(c.Data, committedDir)); err != nil {
		return err
	}
	return c.finish(move)
}

// stage writes all files of the recovered master to stagingDir.
func (c *Config) stage(s *Saved, v *state.Snapshot) error {
	staged := *c
	staged.Data = filepath.Join(c.Data, stagingDir)
	if err := os.RemoveAll(staged.Data); err != nil {
		return err
	}
	for name, content := range s.files {
		path := filepath.Join(staged.Data, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return err
		}
	}
	if err := staged.issueFirst(s.ca); err != nil {
		return err
	}
	if err := errors.Join(staged.recordAddress(), consensus.Seed(staged.raftDir(), staged.self(), v)); err != nil {
		return err
	}
	if err := staged.saveOwn(s.ca); err != nil {
		return err
	}
	if err := os.Mkdir(filepath.Join(staged.Data, filepath.Base(c.FormerDir(v))), 0o700); err != nil {
		return err
	}
	return durable.SyncTree(staged.Data)
}

// FinishRecovery completes a recovery that was committed, if there is one.
func (c *Config) FinishRecovery() error { return c.finish(durable.Move) }

func (c *Config) finish(move mover) error {
	committed := filepath.Join(c.Data, committedDir)
	entries, err := os.ReadDir(committed)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	// The directory for the replaced entries is among the new ones, and is moved last.
	at := slices.IndexFunc(entries, func(e fs.DirEntry) bool { ok, _ := filepath.Match(formerPrefix+"*", e.Name()); return ok })
	if at < 0 {
		return os.Remove(committed) // it is empty
	}
	former := entries[at].Name()
	for _, e := range slices.Delete(entries, at, at+1) {
		place := filepath.Join(c.Data, e.Name())
		if err := move(place, filepath.Join(committed, former, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := move(filepath.Join(committed, e.Name()), place); err != nil {
			return err
		}
	}
	if os.Remove(filepath.Join(committed, former)) != nil { // it is not empty
		if err := move(filepath.Join(committed, former), filepath.Join(c.Data, former)); err != nil {
			return err
		}
	}
	return os.Remove(committed)
}

// awaitRestore gives a new master with the keys of an earlier cluster a state that keeps that cluster's nodes and
// masters away until it is restored.
func (c *Config) awaitRestore() error {
	s := &Saved{}
	if err := s.readKeys(c.Data); err != nil {
		return err
	}
	s.Cluster = s.keys.Cluster()
	v, err := master.AwaitingRestore(time.Now())
	if err != nil {
		return err
	}
	return c.Recover(s, v)
}
