package lease

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/internal/mounts"
)

const (
	// guardCommand is the command of this program that calls Guard. Its argument is the file with the leases.
	guardCommand = "lease-guard"
	// patience limits the wait for the start or the end of a guard.
	patience = 30 * time.Second
)

// Machine is the [Host] of a real node.
type Machine struct {
	// Dir gets a tmpfs of its own, which no other program fills and no reboot keeps.
	Dir string
	// Group is the guard's control group. It must be outside the agent's, which systemd kills and freezes as a
	// whole, and outside that of the pods, whose limits they may exhaust.
	Group string

	guardEnded chan struct{} // nil until a guard has started
}

// Now implements Host.
func (*Machine) Now() Instant { return bootTime() }

func bootTime() Instant {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // it fails only for an unknown clock
	return Instant(t.Nano())
}

// sleepUntil returns at an instant, or earlier after a signal. Go's timers would add the time of a suspend.
func sleepUntil(i Instant) {
	t := unix.NsecToTimespec(int64(i))
	_ = unix.ClockNanosleep(unix.CLOCK_BOOTTIME, unix.TIMER_ABSTIME, &t, nil)
}

func (m *Machine) file() string { return filepath.Join(m.Dir, "leases.json") }

// Load implements Host.
func (m *Machine) Load() (map[string]Lease, error) {
	leases, err := read(m.file())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return leases, err
}

func read(file string) (map[string]Lease, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var leases map[string]Lease
	if err := json.Unmarshal(content, &leases); err != nil {
		return nil, fmt.Errorf("%s is damaged; remove it and restart the agent: %w", file, err)
	}
	return leases, nil
}

// Save implements Host.
func (m *Machine) Save(leases map[string]Lease) error {
	if err := m.mount(); err != nil {
		return fmt.Errorf("cannot mount a tmpfs for leases at %s: %w", m.Dir, err)
	}
	content, err := json.Marshal(leases)
	if err != nil {
		return err
	}
	next := m.file() + ".next"
	if err := os.WriteFile(next, content, 0o600); err != nil {
		return err
	}
	return os.Rename(next, m.file())
}

func (m *Machine) mount() error {
	if _, err := os.Stat(m.file()); err == nil {
		return nil
	}
	if err := os.MkdirAll(m.Dir, 0o700); err != nil {
		return err
	}
	if found, err := mounts.At(m.Dir); err != nil || len(found) > 0 {
		return err
	}
	return unix.Mount("berth-leases", m.Dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "mode=0700,size=16m")
}

// SetGuard implements Host. Each agent starts a guard of its own release, and only then ends that of its predecessor.
func (m *Machine) SetGuard(runs bool) error {
	if !runs {
		m.guardEnded = nil
		return removeGroup(m.Group)
	}
	if m.guardRuns() {
		return nil
	}
	guard, err := m.startGuard()
	if err != nil {
		return fmt.Errorf("cannot start the lease guard: %w", err)
	}
	for _, pid := range processes(m.Group) {
		if pid != guard {
			_ = unix.Kill(pid, unix.SIGKILL) // it may have ended
		}
	}
	return nil
}

func (m *Machine) guardRuns() bool {
	select {
	case <-m.guardEnded:
		return false
	default:
		return m.guardEnded != nil
	}
}

// startGuard returns the process ID of a new guard, once that has read the leases.
func (m *Machine) startGuard() (int, error) {
	// This path leads to the running program even after an upgrade has replaced its file.
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{os.Args[0], guardCommand, m.file()}, Env: []string{"GOMAXPROCS=2"},
		Stderr: os.Stderr, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	ready, err := cmd.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it prints its own errors
		close(ended)
	}()
	abort := func() { _ = cmd.Process.Kill() }
	defer time.AfterFunc(patience, abort).Stop()
	if err := join(m.Group, cmd.Process.Pid); err != nil {
		abort()
		return 0, err
	}
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		abort()
		return 0, fmt.Errorf("it has ended before it was ready: %w", err)
	}
	m.guardEnded = ended
	return cmd.Process.Pid, nil
}

// Purge removes the guard and the leases of a node whose containers have ended.
func (m *Machine) Purge() error {
	if err := m.SetGuard(false); err != nil {
		return err
	}
	if err := mounts.UnmountAll(m.Dir); err != nil {
		return err
	}
	return os.RemoveAll(m.Dir)
}
