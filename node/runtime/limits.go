package runtime

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/pkg/cap"
	"golang.org/x/sys/unix"
)

// limits has the limits of this process. Containers cannot get more, so their settings are reduced
// to them, with a note.
type limits struct {
	caps      []string // CAP_… that this process can pass on
	openFiles uint64
	oomScore  int // containers cannot have a lower one
}

const wantOpenFiles = 1 << 20

func detectLimits() limits {
	l := limits{openFiles: wantOpenFiles, oomScore: -1000}
	l.caps, _ = cap.Current()
	var rl unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &rl); err == nil && !slices.Contains(l.caps, "CAP_SYS_RESOURCE") {
		l.openFiles = min(wantOpenFiles, rl.Max)
	}
	if !slices.Contains(l.caps, "CAP_SYS_RESOURCE") {
		b, _ := os.ReadFile("/proc/self/oom_score_adj")
		l.oomScore, _ = strconv.Atoi(strings.TrimSpace(string(b)))
	}
	return l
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
