package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

const (
	idleWork    = "Idle"
	usageValues = ": own memory; program files; share of a core"

	// The kernel shortens the names of processes to 15 bytes.
	appProcess  = "app"
	shimProcess = "containerd-shim"
)

func (t *trial) idle(ctx context.Context) error { return t.putUsage(ctx, idleWork) }

// putUsage watches the box for ten seconds, which is the period of the kubelet's housekeeping.
func (t *trial) putUsage(ctx context.Context, work string) error {
	if err := lab.Sleep(ctx, 3*time.Second); err != nil {
		return err
	}
	before, beforeErr := processorTime()
	self, err := lab.Group{os.Getpid()}.Measure(func() error { return lab.Sleep(ctx, 10*time.Second) })
	after, afterErr := processorTime()
	programs, memoryErr := memory()
	if err := errors.Join(beforeErr, err, afterErr, memoryErr); err != nil {
		return err
	}
	share := (after - before - self.CPU).Seconds() / self.Wall.Seconds()
	var total footprint
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		total.own += programs[name].own
		total.files += programs[name].files
		fmt.Fprintf(os.Stderr, "    %s has %s\n", name, megabytes(programs[name].own).Text("MB"))
	}
	t.put(work+usageValues, megabytes(total.own), megabytes(total.files), measured(100*share, "%"))
	return nil
}

// processorTime returns what all processes of the box have used, including those that have ended.
func processorTime() (time.Duration, error) {
	text, err := os.ReadFile("/sys/fs/cgroup/cpuacct/cpuacct.usage")
	if err != nil {
		return 0, err
	}
	return time.ParseDuration(strings.TrimSpace(string(text)) + "ns")
}

// footprint has the bytes of a program's anonymous pages, and those of its mapped files, which its processes share.
type footprint struct{ own, files uint64 }

// memory returns the footprint of each program, except the pods' web servers, the box's shell and this process.
func memory() (map[string]footprint, error) {
	processes, err := procfs.AllProcs()
	programs := map[string]footprint{}
	for _, p := range processes {
		status, err := p.NewStatus()
		if err != nil || status.Name == appProcess || p.PID == 1 || p.PID == os.Getpid() {
			continue
		}
		others := programs[status.Name]
		programs[status.Name] = footprint{others.own + status.RssAnon, max(others.files, status.RssFile)}
	}
	return programs, err
}

// awaitProcesses returns when the box has exactly that many processes with one of the names.
func (t *trial) awaitProcesses(ctx context.Context, want int, names ...string) error {
	return t.Await(ctx, fmt.Sprintf("%d processes of %s", want, names), func() bool {
		processes, err := procfs.AllProcs()
		count := 0
		for _, p := range processes {
			if name, err := p.Comm(); err == nil && slices.Contains(names, name) {
				count++
			}
		}
		return err == nil && count == want
	})
}
