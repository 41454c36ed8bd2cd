//go:build unix

package diskusage

import (
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// At returns the size and the free space of the file system with a directory.
func At(dir string) (object.DiskUsage, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return object.DiskUsage{}, err
	}
	block := object.Bytes(s.Bsize)
	return object.DiskUsage{Capacity: object.Bytes(s.Blocks) * block, Free: object.Bytes(s.Bavail) * block}, nil //nolint:gosec // no disk is that large
}
