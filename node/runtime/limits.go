package runtime

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/pkg/cap"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

// limits has the limits of this process. Containers cannot get more, so their settings are reduced
// to them, with a note.
type limits struct {
	caps      []string // CAP_… that this process can pass on
	openFiles uint64
	ownLimits bool // it cannot raise its hard limits
	oomScore  int  // containers cannot have a lower one
}

const wantOpenFiles = 1 << 20

func detectLimits() limits {
	l := limits{openFiles: wantOpenFiles, oomScore: -1000}
	l.caps, _ = cap.Current()
	var rl unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &rl); err == nil && !slices.Contains(l.caps, "CAP_SYS_RESOURCE") {
		l.openFiles = min(wantOpenFiles, rl.Max)
	}
	if l.ownLimits = !slices.Contains(l.caps, "CAP_SYS_RESOURCE"); l.ownLimits {
		b, _ := os.ReadFile("/proc/self/oom_score_adj")
		l.oomScore, _ = strconv.Atoi(strings.TrimSpace(string(b)))
	}
	return l
}

// rlimits returns the limits of a container's processes, with notes about those that this machine reduces.
func (l limits) rlimits(r container.Resources) (out []specs.POSIXRlimit, notes []string) {
	files := specs.POSIXRlimit{Type: "RLIMIT_NOFILE", Hard: l.openFiles, Soft: min(l.openFiles, 65536)}
	if r.OpenFiles > 0 {
		files.Hard = min(uint64(r.OpenFiles), l.highest(unix.RLIMIT_NOFILE), kernelOpenFiles())
		files.Soft = files.Hard
	}
	if files.Hard < uint64(cmp.Or(r.OpenFiles, wantOpenFiles)) {
		notes = append(notes, fmt.Sprintf("the limit for open files is %d, the highest that this machine allows", files.Hard))
	}
	out = append(out, files)
	if r.LockedMemory > 0 {
		want := uint64(r.LockedMemory)
		if r.LockedMemory == math.MaxInt64 {
			want = unix.RLIM_INFINITY
		}
		got := min(want, l.highest(unix.RLIMIT_MEMLOCK))
		if got < want {
			notes = append(notes, fmt.Sprintf("the limit for locked memory is %d bytes, the highest that this machine allows", got))
		}
		out = append(out, specs.POSIXRlimit{Type: "RLIMIT_MEMLOCK", Hard: got, Soft: got})
	}
	return out, notes
}

// highest returns the highest limit of a resource that this process may set.
func (l limits) highest(resource int) uint64 {
	var rl unix.Rlimit
	if !l.ownLimits || unix.Getrlimit(resource, &rl) != nil {
		return unix.RLIM_INFINITY
	}
	return rl.Max
}

// kernelOpenFiles returns the highest limit for open files that the kernel accepts.
func kernelOpenFiles() uint64 {
	b, _ := os.ReadFile("/proc/sys/fs/nr_open")
	n, _ := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	return cmp.Or(n, wantOpenFiles)
}

// limitsSwap reports whether memory limits can include swap, which may be switched on at any time.
func limitsSwap() bool {
	if _, err := os.Stat(cgroupRoot + "/memory/memory.limit_in_bytes"); err != nil {
		return true // version 2: OCI runtimes accept a kernel without swap if the container gets none
	}
	_, err := os.Stat(cgroupRoot + "/memory/memory.memsw.limit_in_bytes")
	return err == nil // kernels without swap accounting refuse such limits
}

// memoryBytes returns the machine's memory.
func memoryBytes() int64 {
	var s unix.Sysinfo_t
	if unix.Sysinfo(&s) != nil {
		return 0
	}
	return int64(s.Totalram) * int64(s.Unit)
}
