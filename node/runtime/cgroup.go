package runtime

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

const cgroupRoot = "/sys/fs/cgroup"

// cgroups reads and removes the control groups that the OCI runtime creates,
// /berth-<node>/<container>. It supports version 1 (a hierarchy for each controller, possibly with
// an empty version 2 beside it) and version 2.
//
// The groups are not below the one of the agent's service, although systemd would delegate that:
// pods survive a restart of the service, and systemd cannot start a process in a version 2 group
// that has controllers enabled for its children.
type cgroups struct {
	root    string // mount point of the control groups
	unified bool
	parent  string // path below each hierarchy
}

// cgroupParent returns the path of this node's groups; it differs between nodes on one machine.
func (c Config) cgroupParent() string {
	return fmt.Sprintf("/berth-%x", sha256.Sum256([]byte(c.State)))[:len("/berth-")+10]
}

func detectCgroups(parent string) cgroups {
	var s unix.Statfs_t
	err := unix.Statfs(cgroupRoot, &s)
	return cgroups{root: cgroupRoot, unified: err == nil && s.Type == unix.CGROUP2_SUPER_MAGIC, parent: parent}
}

// weigh sets the CPU weight of the group with all containers to that of one process for each
// processor. By default, all containers together would get as much as a single process.
func (c cgroups) weigh(processors int) error {
	if err := c.enable("cpu"); err != nil {
		return err
	}
	file := "cpu.shares"
	if c.unified {
		file = "cpu.weight"
	}
	return os.WriteFile(c.file("cpu", "", file), []byte(strconv.Itoa(c.weight(processors))), 0)
}

// enable creates the group with all containers for a controller.
func (c cgroups) enable(controller string) error {
	if c.unified {
		if err := os.WriteFile(filepath.Join(c.root, "cgroup.subtree_control"), []byte("+"+controller), 0); err != nil {
			return err
		}
	}
	return os.MkdirAll(c.file(controller, "", ""), 0o755)
}

// weight returns the kernel's default weight of a group, and of a process beside it, times the
// number of processors: 1024 shares of version 1 are 100 of version 2.
func (c cgroups) weight(processors int) int {
	if c.unified {
		return min(100*processors, 10_000)
	}
	return min(1024*processors, 262_144)
}

// path returns the container's group as the OCI spec needs it.
func (c cgroups) path(id string) string { return c.parent + "/" + id }

// file returns the path of a container's control file; controller matters only for version 1.
func (c cgroups) file(controller, id, name string) string {
	if c.unified {
		return filepath.Join(c.root, c.parent, id, name)
	}
	return filepath.Join(c.root, controller, c.parent, id, name)
}

// oomKills returns how many processes of the container the kernel has killed for lack of memory.
func (c cgroups) oomKills(id string) int64 {
	name := "memory.oom_control"
	if c.unified {
		name = "memory.events"
	}
	n, _ := field(c.file("memory", id, name), "oom_kill")
	return n
}

// reachedOwnLimit reports whether a container has reached its own memory limit, and not only that of the node.
func (c cgroups) reachedOwnLimit(id string) bool {
	if c.unified {
		n, _ := field(c.file("", id, "memory.events"), "oom")
		return n > 0
	}
	n, _ := number(c.file("memory", id, "memory.failcnt"))
	withSwap, _ := number(c.file("memory", id, "memory.memsw.failcnt"))
	most, _ := number(c.file("memory", id, "memory.max_usage_in_bytes"))
	limit, _ := number(c.file("memory", id, "memory.limit_in_bytes"))
	return n+withSwap > 0 || most >= limit
}

// resident returns the memory of a container that the kernel cannot reclaim; an empty id means all containers.
func (c cgroups) resident(id string) (int64, error) {
	usage, prefix := "memory.usage_in_bytes", "total_"
	if c.unified {
		usage, prefix = "memory.current", ""
	}
	n, err := number(c.file("memory", id, usage))
	for _, key := range []string{"active_file", "inactive_file", "slab_reclaimable"} {
		cache, _ := field(c.file("memory", id, "memory.stat"), prefix+key)
		n -= cache
	}
	if !c.unified { // it does not say which part of the kernel's memory is cache, and most is
		kernel, _ := number(c.file("memory", id, "memory.kmem.usage_in_bytes"))
		n -= kernel
	}
	return max(0, n), err
}

func (c cgroups) stats(id string) (s container.Stats, err error) {
	if s.CPU, err = c.cpu(id); err != nil {
		return s, err
	}
	var cache int64
	if c.unified {
		s.Memory, err = number(c.file("", id, "memory.current"))
		cache, _ = field(c.file("", id, "memory.stat"), "inactive_file")
	} else {
		s.Memory, err = number(c.file("memory", id, "memory.usage_in_bytes"))
		cache, _ = field(c.file("memory", id, "memory.stat"), "total_inactive_file")
	}
	s.Memory = max(0, s.Memory-cache)
	s.Resident, _ = c.resident(id)
	s.PIDs, _ = number(c.file("pids", id, "pids.current"))
	s.OOMs = c.oomKills(id)
	return s, err
}

// cpu returns the CPU time that a container has used.
func (c cgroups) cpu(id string) (time.Duration, error) {
	if c.unified {
		n, err := field(c.file("", id, "cpu.stat"), "usage_usec")
		return time.Duration(n) * time.Microsecond, err
	}
	n, err := number(c.file("cpuacct", id, "cpuacct.usage"))
	return time.Duration(n), err
}

// hierarchies returns the mount points that may contain our groups.
func (c cgroups) hierarchies() []string {
	if c.unified {
		return []string{c.root}
	}
	entries, _ := os.ReadDir(c.root)
	var out []string
	for _, e := range entries {
		out = append(out, filepath.Join(c.root, e.Name()))
	}
	return out
}

// containers returns the ids of the containers that have a group.
func (c cgroups) containers() ([]string, error) {
	entries, err := os.ReadDir(c.file("pids", "", ""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot list the control groups of the containers: %w", err)
	}
	var ids []string
	for _, e := range entries {
		if e.IsDir() {
			ids = append(ids, e.Name())
		}
	}
	return ids, nil
}

// processes returns the processes in a container's group; an empty id means all containers of this
// node.
func (c cgroups) processes(id string) []int {
	var out []int
	for _, h := range c.hierarchies() {
		pids, _ := processesBelow(filepath.Join(h, c.parent, id)) // isEmpty takes errors into account
		out = append(out, pids...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// isEmpty reports whether a container's group is known to have no processes.
func (c cgroups) isEmpty(id string) bool {
	pids, err := processesBelow(c.file("pids", id, ""))
	return err == nil && len(pids) == 0
}

// processesBelow returns the processes of a group and of the groups below it, as far as it can read them.
func processesBelow(group string) (pids []int, failure error) {
	_ = filepath.WalkDir(group, func(path string, d os.DirEntry, err error) error {
		var list []byte
		if err == nil && d.Name() == "cgroup.procs" {
			list, err = os.ReadFile(path)
		}
		removed := errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV)
		threaded := errors.Is(err, unix.EOPNOTSUPP) // a group above it lists its processes
		if !removed && !threaded {
			failure = errors.Join(failure, err)
		}
		for _, f := range strings.Fields(string(list)) {
			if pid, err := strconv.Atoi(f); err == nil && pid > 0 {
				pids = append(pids, pid)
			}
		}
		return nil
	})
	return pids, failure
}

// remove removes the groups of a container, which must be empty; an empty id means all groups of this
// node.
func (c cgroups) remove(id string) error {
	var errs []error
	for _, h := range c.hierarchies() {
		var dirs []string
		_ = filepath.WalkDir(filepath.Join(h, c.parent, id), func(path string, d os.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return nil
		})
		for _, d := range slices.Backward(dirs) {
			if err := unix.Rmdir(d); err != nil && !errors.Is(err, unix.ENOENT) {
				errs = append(errs, fmt.Errorf("control group %s: %w", d, err))
			}
		}
	}
	return errors.Join(errs...)
}

func number(path string) (int64, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
}

// field returns the number that follows key at the beginning of a line.
func field(path, key string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		if k, v, ok := strings.Cut(s.Text(), " "); ok && k == key {
			return strconv.ParseInt(strings.TrimSpace(v), 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no %s", path, key)
}
