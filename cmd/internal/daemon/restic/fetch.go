package restic

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Fetch restores the directory of a snapshot to the path to, which must not exist, with its owners, modes, links
// and extended attributes. The path appears when all data is on disk; until then the data is in to+".restic".
// The snapshot must be a backup of volume, which is zero for the cluster's state. progress may be nil.
func (r Repository) Fetch(ctx context.Context, id string, volume object.Ref, to string, progress func(object.Transfer)) error {
	if _, err := os.Lstat(to); !errors.Is(err, fs.ErrNotExist) {
		return object.Errorf(object.CodeExists, object.Ref{}, "a backup cannot be restored to %s, because that path is in use", to)
	}
	s, err := r.FindBackup(ctx, id, volume)
	if err != nil {
		return err
	}
	if s.Dump {
		return &object.Error{Code: object.CodeInvalid, Message: "the backup " + id + " is a dump", Hint: "Restore it with the client of the masters' release."}
	}
	temp := to + ".restic"
	defer os.RemoveAll(temp)
	top, err := r.extract(ctx, s, temp, progress)
	if err != nil {
		return err
	}
	if err := syncFileSystem(temp); err != nil {
		return err
	}
	return os.Rename(filepath.Join(temp, top), to)
}

// FindBackup returns a snapshot if it is a complete backup of a volume.
func (r Repository) FindBackup(ctx context.Context, id string, volume object.Ref) (Snapshot, error) {
	s, err := r.find(ctx, id)
	switch {
	case err != nil:
	case s.Volume != volume:
		err = r.fail(NoCopy, "the snapshot "+id+" is a backup of something else")
	case r.Access.Cluster != "" && s.Cluster != r.Access.Cluster:
		err = r.fail(NoCopy, "the snapshot "+id+" belongs to another cluster")
	case s.Early && s.Dump:
		err = r.fail(NoCopy, "the snapshot "+id+" is an unfinished dump")
	case s.Early:
		err = r.fail(NoCopy, "the snapshot "+id+" was made while its data was changing")
	}
	return s, err
}

// CanSpare reports whether a trial can write so much to a path without putting its disk under pressure.
func CanSpare(to string, size object.Bytes) bool { return size <= spareRoom(filepath.Dir(to)) }

// Try is like Fetch for a caller that only wants to know whether a backup can be restored. If the disk has no room
// to spare, or the backup is a dump, it reassembles all files without writing them.
func (r Repository) Try(ctx context.Context, c object.BackupCopy, to string, progress func(object.Transfer)) error {
	if !c.Dump && CanSpare(to, c.Size) {
		return r.Fetch(ctx, c.ID, c.Volume, to, progress)
	}
	return r.run(ctx, command{args: []string{"dump", "--no-lock", c.ID, "/"}, data: io.Discard})
}

// reading calls read with the flags for a command that reads data. Its lock keeps the retention from moving that
// data, but a store that cannot be locked must still be readable.
func (r Repository) reading(read func(flags ...string) error) error {
	if !r.Access.ReadOnly {
		if err := read(); !Is(err, Locked) && !Is(err, Full) && !Is(err, Denied) {
			return err
		}
	}
	return read("--no-lock")
}

// restore lets restic write a snapshot into a directory, and returns the name of the only entry.
func (r Repository) restore(ctx context.Context, s Snapshot, dir string, progress func(object.Transfer), flags ...string) (top string, err error) {
	if err := r.reading(func(lock ...string) error { return r.restoreOnce(ctx, s, dir, progress, append(lock, flags...)) }); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	if len(entries) != 1 || !entries[0].IsDir() {
		return "", r.fail(Damaged, "the snapshot "+s.ID+" does not contain exactly one directory")
	}
	return entries[0].Name(), nil
}

func errNoRoom(s Snapshot, dir string) error {
	return &object.Error{Code: object.CodeTooLarge, Message: "the disk of " + filepath.Dir(dir) + " has no room for the backup of " + s.Size.Human(), Hint: "Free some space there."}
}

// restoreOnce empties the directory first.
func (r Repository) restoreOnce(ctx context.Context, s Snapshot, dir string, progress func(object.Transfer), flags []string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if restoresSparseFiles(ctx) {
		flags = append(flags, "--sparse")
	}
	var pid atomic.Int64
	if progress != nil {
		// restic 0.14 reports no progress of a restore, so this counts what the process has written.
		defer every(time.Second, func() {
			_, written, _ := transferred(int(pid.Load()))
			progress(object.Transfer{Done: min(object.Bytes(written), s.Size), Total: s.Size})
		})()
	}
	return r.run(ctx, command{
		args:    append([]string{"restore", s.ID, "--target", dir}, flags...),
		started: func(p int) { pid.Store(int64(p)) },
		fileError: func(message string) error {
			message = strings.TrimPrefix(message, "ignoring error for ")
			cause := message[strings.LastIndex(message, ": ")+1:] // the rest has names that users have chosen
			switch reason, _ := diagnose(cause); {
			case reason == Full:
				return errNoRoom(s, dir)
			case reason == Unreachable, reason == Capped:
				return r.fail(reason, message)
			case reason == Damaged || missing(cause) || containsAny(message, "StreamPack", "<data/"):
				return r.fail(Damaged, message)
			}
			return object.Errorf(object.CodeInvalid, object.Ref{}, "a file of the backup cannot be restored: %s", r.printable(message))
		},
	})
}

// restoresSparseFiles reports whether restic has the flag --sparse, which came with version 0.15.
func restoresSparseFiles(ctx context.Context) bool {
	cmd := exec.CommandContext(ctx, "restic", "restore", "--help")
	cmd.Env = []string{}
	help, _ := cmd.Output()
	return strings.Contains(string(help), "--sparse")
}

// every calls f at intervals until stop is called.
func every(interval time.Duration, f func()) (stop func()) {
	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(interval):
				f()
			}
		}
	})
	return func() { close(done); running.Wait() }
}
