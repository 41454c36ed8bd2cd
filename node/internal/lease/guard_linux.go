package lease

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// agentLead is how long the guard leaves the stop signals to the agent, which also runs before_stop and stops
	// sidecars last. It is part of the grace period, and takes at most half of it.
	agentLead = 500 * time.Millisecond
	// killPeriod is how often a control group is killed until it is empty.
	killPeriod = 50 * time.Millisecond
)

// Guard enforces the leases in a file, and writes a line to ready when it has begun. It must be the only work of its
// process. After ctx has ended or the file has become unreadable, it returns once none of the containers runs.
func Guard(ctx context.Context, file string, ready io.Writer) error {
	leases, err := read(file)
	if err != nil {
		return err
	}
	protectProcess()
	fmt.Fprintln(ready, "ready")
	var signalled map[string]bool
	for {
		now := bootTime() // before the file is read, so that a delay cannot make a renewed lease look ended
		current, err := read(file)
		if err == nil {
			leases = current
		}
		dismissed := err != nil || ctx.Err() != nil
		if dismissed && !anyRuns(leases) {
			return nil
		}
		var next Instant
		signalled, next = enforce(leases, now, signalled)
		sleepUntil(next)
	}
}

// enforce signals and kills the pods whose time has come. It returns those that have their stop signals and are in
// their grace period, and the time for the next call.
func enforce(leases map[string]Lease, now Instant, signalledBefore map[string]bool) (signalled map[string]bool, next Instant) {
	signalled, next = map[string]bool{}, now.Add(checkPeriod)
	for pod, l := range leases {
		signalAt, killAt := l.End.Add(min(agentLead, l.Grace/2)), l.End.Add(l.Grace)
		switch {
		case now < signalAt:
			next = min(next, signalAt)
		case now < killAt:
			if !l.AgentStops && !signalledBefore[pod] {
				sendStopSignals(l.Containers)
			}
			signalled[pod] = true
			next = min(next, killAt)
		default:
			for _, c := range l.Containers {
				mayStillStart := c.PID == 0
				if found := kill(c.Group); found || mayStillStart {
					next = min(next, now.Add(killPeriod))
				}
			}
		}
	}
	return signalled, next
}

func sendStopSignals(containers []Container) {
	for _, c := range containers {
		if slices.Contains(processes(c.Group), c.PID) { // otherwise the ID may belong to another process by now
			_ = unix.Kill(c.PID, unix.Signal(c.Signal))
		}
	}
}

func anyRuns(leases map[string]Lease) bool {
	for _, l := range leases {
		if slices.ContainsFunc(l.Containers, func(c Container) bool { return len(processes(c.Group)) > 0 }) {
			return true
		}
	}
	return false
}

// protectProcess keeps this process working when memory runs out or a disk hangs. It ignores errors, because a node in
// a container may lack the capabilities, and is still safer with a guard.
func protectProcess() {
	signal.Ignore(unix.SIGHUP, unix.SIGPIPE)
	_ = os.WriteFile("/proc/self/comm", []byte("berth-lease"), 0) // otherwise ps calls it "exe"
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("-1000"), 0)
	debug.SetGCPercent(25)
	debug.FreeOSMemory()

	// Nothing is swapped out, and the program's file is read now. The agent shares the pages of that file.
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT); err != nil {
		return
	}
	mappings, _ := os.ReadFile("/proc/self/maps")
	for line := range strings.Lines(string(mappings)) {
		var start, end uintptr
		isFile := strings.Contains(line, " /")
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err == nil && isFile {
			_, _, _ = unix.Syscall(unix.SYS_MLOCK, start, end-start, 0)
		}
	}
}
