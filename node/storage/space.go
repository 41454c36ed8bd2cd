package storage

import (
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// noRoomError means that a task would fill the disk that pods and other volumes need.
type noRoomError struct {
	dir         string
	need, spare object.Bytes
}

func (e *noRoomError) Error() string {
	return fmt.Sprintf("there is no room: it needs %s, and the disk of %s can spare %s. Purge snapshots or destroyed volumes, or extend the disk", e.need.Human(), e.dir, e.spare.Human())
}

// requireRoom returns a *noRoomError if the file system of a directory cannot spare so much. It keeps a
// tenth of itself free, up to the 256 MiB that a node needs to be ready.
func requireRoom(dir string, need object.Bytes) error {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	block := object.Bytes(s.Bsize)
	spare := object.Bytes(s.Bavail)*block - min(object.Bytes(s.Blocks)*block/10, 256<<20) //nolint:gosec // no disk is that large
	if s.Blocks > 0 && need > spare {                                                     // some network file systems report no size
		return &noRoomError{dir, need, max(spare, 0)}
	}
	return nil
}
