package volume

import (
	"io/fs"
	"path/filepath"
	"syscall"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// walked limits the number of files that are read to measure how much a pod has written.
	walked = 50_000
	// smallest is the least that a file counts for, so that empty ones count, too.
	smallest = 4 << 10
)

// Written returns the disk space of the files that a pod has written to its empty directories; of
// very many files it counts only a part. It does not include volumes in memory.
func (v *Volumes) Written(pod string, volumes []object.Volume) object.Bytes {
	var total object.Bytes
	left := walked
	for _, vol := range volumes {
		if !vol.KeepsOnDisk() {
			continue
		}
		dir, err := v.dir(pod, vol.Name)
		if err != nil {
			continue
		}
		// Files may be deleted meanwhile.
		_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if left--; left < 0 {
				return fs.SkipAll
			}
			if err != nil || path == dir {
				return nil
			}
			if info, err := e.Info(); err == nil {
				size := object.Bytes(smallest)
				if s, ok := info.Sys().(*syscall.Stat_t); ok {
					size = max(size, object.Bytes(s.Blocks)*512)
				}
				total += size
			}
			return nil
		})
	}
	return total
}
