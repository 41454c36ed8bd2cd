package noded

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// rebootFile is created by the packages of Debian and Ubuntu whose updates take effect at the next boot.
	rebootFile = "/run/reboot-required"

	// A walk of the disk is followed by a pause of at least leastWalkPause, and of walkPauseFactor times its duration.
	leastWalkPause  = 30 * time.Second
	walkPauseFactor = 200
	// leastChange is by how much the free space has to change for another walk.
	leastChange = 64 << 20
)

// survey adds what only the node's machine knows to the measurements of the agent.
type survey struct {
	*Config
	contents     atomic.Pointer[object.DiskContents]
	rebootNeeded time.Time // each further update touches the file again
}

// complete is not called concurrently.
func (s *survey) complete(u *object.NodeUsage) {
	u.Contents = s.contents.Load()
	info, err := os.Stat(rebootFile)
	switch isService := s.KeepPods; {
	case err != nil || !isService:
		s.rebootNeeded = time.Time{}
	case s.rebootNeeded.IsZero() || info.ModTime().Before(s.rebootNeeded):
		s.rebootNeeded = info.ModTime().UTC()
	}
	u.RebootNeeded = s.rebootNeeded
}

// watchDisk measures what fills the disk until ctx ends.
func (s *survey) watchDisk(ctx context.Context) {
	var lastFree int64
	for {
		began := time.Now()
		var disk syscall.Statfs_t
		err := syscall.Statfs(s.Data, &disk)
		free := int64(disk.Bfree) * disk.Bsize
		changed := max(free-lastFree, lastFree-free) >= leastChange || s.contents.Load() == nil
		if err == nil && changed {
			lastFree = free
			s.contents.Store(s.measureContents(ctx))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(leastWalkPause, walkPauseFactor*time.Since(began))):
		}
	}
}

func (c *Config) measureContents(ctx context.Context) *object.DiskContents {
	var data syscall.Stat_t
	if syscall.Stat(c.Data, &data) != nil {
		return nil
	}
	size := func(elements ...string) object.Bytes { return treeSize(ctx, filepath.Join(elements...), data.Dev) }
	runtime := c.containers().Root
	return &object.DiskContents{
		Images:  size(runtime, "containerd"),
		Volumes: size(c.VolumeDir()),
		Logs:    size(runtime, "containers") + max(0, size(c.Data, "ingress")-size(c.Data, "ingress", "assets")),
	}
}

// treeSize returns the space that a directory takes on a device. It skips the files that disappear meanwhile.
func treeSize(ctx context.Context, dir string, device uint64) (size object.Bytes) {
	const blockSize = 512
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, _ error) error {
		var file syscall.Stat_t
		switch {
		case entry == nil || syscall.Lstat(path, &file) != nil:
		case file.Dev != device && entry.IsDir():
			return filepath.SkipDir
		case entry.IsDir():
			size += object.Bytes(file.Blocks * blockSize)
		default:
			size += object.Bytes(file.Blocks * blockSize / max(1, int64(file.Nlink)))
		}
		return ctx.Err()
	})
	return size
}
