package consensus

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// A master that has lost its log no longer knows which entries it acknowledged and for which master
// it voted. If it voted again, the others could elect a leader without those entries. So a file
// beside the log's directory (raft.member for raft) records what the master has done, and an empty
// log is compared with it at each start.
type membership struct {
	State memberState `json:"state"`

	// Of a master that takes over the state of the others:
	Requested time.Time `json:"requested,omitzero"` // when its state was found to differ
	Old       *oldLog   `json:"old,omitempty"`      // the votes and entries of the log that was moved aside
}

type memberState string

const (
	memberUnknown    memberState = ""            // no file: a new directory, or one of the first release
	memberNew        memberState = "joining"     // the master has its certificate and has stored nothing yet
	memberActive     memberState = "member"      // it has voted or stored entries
	memberReplacing  memberState = "replacing"   // its log and snapshots are to be moved aside at the next start
	memberCatchingUp memberState = "catching_up" // they have been, and it does not have as many entries yet
)

// oldLog is what the other masters rely on: the votes of a master, and the entries that it had
// acknowledged.
type oldLog struct {
	Term      uint64 `json:"term"`
	VoteTerm  uint64 `json:"vote_term,omitempty"`
	Vote      []byte `json:"vote,omitempty"`
	LastIndex uint64 `json:"last_index"`
	LastTerm  uint64 `json:"last_term"`
}

// reachedBy reports whether a log that ends with an entry has everything that this one had, by the
// rule by which Raft compares logs in elections.
func (o *oldLog) reachedBy(term, index uint64) bool {
	return term > o.LastTerm || term == o.LastTerm && index >= o.LastIndex
}

func membershipFile(dir string) string { return filepath.Clean(dir) + ".member" }

func readMembership(dir string) (membership, error) {
	b, err := os.ReadFile(membershipFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return membership{}, nil
	}
	if err != nil {
		return membership{}, err
	}
	m := membership{State: memberActive} // the safe value if the file cannot be read
	_ = json.Unmarshal(b, &m)
	return m, nil
}

func (m membership) write(dir string) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if err := durable.Replace(membershipFile(dir), append(b, '\n')); err != nil {
		return fmt.Errorf("noting what this master has stored: %w", err)
	}
	return nil
}

// BeginMembership records that a master begins with an empty log, because it founds a cluster or
// has just joined one. dir is that of Disk. It changes nothing for a master that has stored
// entries.
func BeginMembership(dir string) error {
	if m, err := readMembership(dir); err != nil || m.State != memberUnknown {
		return err
	}
	return membership{State: memberNew}.write(dir)
}

// HasLog reports whether a master has run in a Disk storage's directory.
func HasLog(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, LogFile))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) // a log that cannot be examined must not be replaced
	}
	return info.Size() > 0
}

// member is the membership of a running master, in memory and, if it has a directory, on the disk.
type member struct {
	dir string
	mu  sync.Mutex
	membership
}

func openMember(dir string) (*member, error) {
	if dir == "" {
		return &member{}, nil
	}
	m, err := readMembership(dir)
	if err != nil {
		return nil, fmt.Errorf("reading whether this master is a member: %w", err)
	}
	return &member{dir: dir, membership: m}, nil
}

// set changes the membership, on the disk first.
func (m *member) set(next membership) error {
	if m.dir != "" {
		if err := next.write(m.dir); err != nil {
			return err
		}
	}
	m.membership = next
	return nil
}

// markActive records that the master votes or stores entries. It is called before each vote and
// entry is written, and after the first costs only a lock.
func (m *member) markActive() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.State == memberUnknown || m.State == memberNew {
		return m.set(membership{State: memberActive})
	}
	return nil
}

// catchingUp returns what a master has to have again before it may vote; nil if it may vote.
func (m *member) catchingUp() *oldLog {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.State != memberCatchingUp {
		return nil
	}
	return m.Old
}

// requestReplacement makes the next start move the log and the snapshots aside.
func (m *member) requestReplacement(now time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.dir == "":
		return errors.New("its state is in memory only")
	case m.State != memberActive:
		return errors.New("it is taking over the state of the others")
	case now.Sub(m.Requested) < replaceInterval && now.After(m.Requested):
		return fmt.Errorf("it took over the state of the others at %s and differs again: a defect of Berth or of this machine's memory", m.Requested.UTC().Format(time.RFC3339))
	}
	return m.set(membership{State: memberReplacing, Requested: now})
}

// lostLog returns the error of a master whose log is missing.
func lostLog(path string) error {
	e := object.Errorf(object.CodeInternal, object.Ref{}, "the Raft log %s is missing or empty, and this master had one", path)
	e.Hint = "Nothing was changed. Is the disk mounted? If the log is lost: remove this master from the cluster (berth master remove NAME), move its whole data directory away and let it join again with a new token. " +
		"If this was the only master: move the directory away, start a new cluster and restore the last snapshot (berth snapshot restore FILE)."
	return e
}
