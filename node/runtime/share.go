package runtime

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"

	"github.com/berthdev/berth/node/runtime/container"
)

// The group with all containers has limits for memory and processes, so that the kernel takes what is
// lacking from pods, and not from the node's own programs.

// Limit limits the memory of all containers together, and their processes to nine tenths of what the
// kernel allows. It returns what they use. Call it periodically: if they already use more, as after an
// upgrade, the limit stays above their use and follows it down.
func (r *Runtime) Limit(memory int64) (load container.Load, err error) {
	c := r.cgroups
	if err := errors.Join(c.enable("memory"), c.enable("pids")); err != nil {
		return load, err
	}
	file := c.file("memory", "", "memory.limit_in_bytes")
	if c.unified {
		file = c.file("", "", "memory.max")
	}
	if load.Memory, err = c.resident(""); err != nil {
		return load, err
	}
	if load.MemoryLimit, err = approach(file, memory, load.Memory+128<<20+memory/50); err != nil {
		return load, err
	}
	if load.PIDs, err = number(c.file("pids", "", "pids.current")); err != nil {
		return load, err
	}
	most := processesForPods()
	load.PIDsLimit, err = approach(c.file("pids", "", "pids.max"), most, load.PIDs+most/10)
	return load, err
}

// approach changes the limit in a control file towards want, but does not lower it below floor. It returns
// the limit.
func approach(file string, want, floor int64) (int64, error) {
	have, err := number(file)
	if err != nil { // "max"
		have = math.MaxInt64
	}
	next := max(want, min(have, floor))
	if max(next-have, have-next) < 64<<10 && filepath.Base(file) != "pids.max" || next == have { // the kernel rounds to pages
		return have, nil
	}
	return next, os.WriteFile(file, []byte(strconv.FormatInt(next, 10)), 0)
}

// processesForPods returns how many of the processes and threads that the kernel allows are for pods. The
// reserve includes the lowest 300 IDs, which the kernel never uses twice.
func processesForPods() int64 {
	most := int64(1 << 22)
	for _, name := range []string{"pid_max", "threads-max"} {
		if n, err := number("/proc/sys/kernel/" + name); err == nil {
			most = min(most, n)
		}
	}
	return max(most-max(most/10, 1024), most/2)
}

// Written returns the disk space of the files that a container has changed in its own file system. Each file
// counts for at least 4 KiB, so that a container that uses up the inodes has a large number, too.
func (r *Runtime) Written(ctx context.Context, id string) (int64, error) {
	ctx = r.ns(ctx)
	store := r.client.SnapshotService(r.snapshotter)
	used, err := store.Usage(ctx, id)
	if err != nil {
		return 0, r.unavailable(fmt.Errorf("file system of container %s: %w", id, err))
	}
	if r.snapshotter == "native" { // the container has a copy of the image
		info, err := store.Stat(ctx, id)
		if err != nil {
			return 0, r.unavailable(err)
		}
		image, err := store.Usage(ctx, info.Parent)
		if err != nil {
			return 0, r.unavailable(err)
		}
		used.Size, used.Inodes = used.Size-image.Size, used.Inodes-image.Inodes
	}
	return max(0, used.Size, used.Inodes*4<<10), nil
}
