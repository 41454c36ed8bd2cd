//go:build !linux

package restic

import (
	"context"
	"io/fs"
	"os/exec"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func confine(*exec.Cmd)                                 {}
func deprioritize(int)                                  {}
func transferred(int) (read, written int64, known bool) { return 0, 0, false }
func mayBeRestic(int) bool                              { return true }
func syncFileSystem(string) error                       { return nil }

func allocationOf(info fs.FileInfo) (int64, fileID) { return info.Size(), fileID{} }
func spareRoom(string) object.Bytes                 { return 0 }

// extract leaves everything to restic, because only nodes restore volumes.
func (r Repository) extract(ctx context.Context, s Snapshot, dir string, progress func(object.Transfer)) (top string, err error) {
	return r.restore(ctx, s, dir, progress)
}

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }
