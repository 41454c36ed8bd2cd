package lab

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Cost is what a piece of work has used.
type Cost struct {
	Wall, CPU time.Duration
	// Peak is the highest resident size in MiB that one of the processes has had since its start. Only
	// Group.Measure sets it.
	Peak float64
}

// Group has the IDs of processes that are measured together.
type Group []int

// Measure returns what the processes use while work runs. The cost is also valid if work fails.
func (g Group) Measure(work func() error) (Cost, error) {
	before, err := g.used()
	if err != nil {
		return Cost{}, err
	}
	began := time.Now()
	workErr := work()
	wall := time.Since(began)
	after, err := g.used()
	if err != nil {
		return Cost{}, errors.Join(workErr, err)
	}
	return Cost{Wall: wall, CPU: after.CPU - before.CPU, Peak: after.Peak}, workErr
}

// ResetPeak lowers the peaks of the processes to their current resident sizes, and returns the highest in MiB.
func (g Group) ResetPeak() (float64, error) {
	for _, pid := range g {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
			return 0, err
		}
	}
	now, err := g.used()
	return now.Peak, err
}

// used returns the cost of the processes since their start.
func (g Group) used() (total Cost, err error) {
	for _, pid := range g {
		// This is clock_getcpuclockid(3). The times in /proc count ticks of 10 ms, which is too coarse.
		var clock unix.Timespec
		clockErr := unix.ClockGettime(int32(^pid<<3|2), &clock)
		p, err := procfs.NewProc(pid)
		if err = cmp.Or(clockErr, err); err != nil {
			return total, fmt.Errorf("process %d has ended: %w", pid, err)
		}
		status, err := p.NewStatus()
		if err != nil {
			return total, err
		}
		total.CPU += time.Duration(clock.Nano())
		total.Peak = max(total.Peak, float64(status.VmHWM)/(1<<20))
	}
	return total, nil
}

// BytesRead returns how many bytes the processes have read from connections and files.
func (g Group) BytesRead() (total uint64, err error) {
	for _, pid := range g {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return 0, err
		}
		io, err := p.IO()
		if err != nil {
			return 0, err
		}
		total += io.RChar
	}
	return total, nil
}
