package masterd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cmd/internal/daemon"
)

// IsAlone reports whether the log of a stopped master names no other member.
func (c *Config) IsAlone() (bool, error) {
	if c.IsJoining() {
		return false, nil
	}
	saved, _, err := consensus.ReadDisk(c.raftDir())
	if err != nil {
		return false, err
	}
	members, own := client.Addresses(saved.Masters), Address(c.Data)
	return len(members) == 1 && (own == "" || own == members[0]), nil
}

// Erase deletes the keys and the state of a stopped master. It sets the audit log aside, since no other master has it.
func (c *Config) Erase() error {
	if err := consensus.CheckStopped(c.raftDir()); err != nil {
		return err
	}
	audit := filepath.Join(c.Data, "audit")
	err := os.Rename(audit, audit+time.Now().UTC().Format("-20060102T150405.000"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EBUSY) { // a mounted disk stays in place
		return err
	}
	return daemon.Erase(c.Data, "raft", "raft.*", "snapshots", "spool", "statistics", "backup", "keys", "admin", "recovery.services",
		issuedDir, addressFile, stagingDir, committedDir, formerPrefix+"*")
}
