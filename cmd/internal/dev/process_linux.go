package dev

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netns"

	"github.com/berthdev/berth/node/volume"
)

// startTime returns field 22 of /proc/PID/stat; it returns an error for a zombie.
func startTime(pid int) (string, error) {
	b, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if err != nil {
		return "", err
	}
	_, rest, ok := strings.Cut(string(b), ") ")
	f := strings.Fields(rest)
	if !ok || len(f) < 20 || f[0] == "Z" && f[17] == "1" { // other threads may still hold its sockets
		return "", os.ErrProcessDone
	}
	return f[19], nil
}

// notedWithin is how long a node may take to handle the signal for a shutdown of its machine.
const notedWithin = 5 * time.Second

// powerDown signals a node that its machine is shutting down, and returns when it has ended or has
// had the time to handle the signal. Nodes of earlier releases ignore it and have to be stopped
// afterwards.
func (p Process) powerDown(ctx context.Context) error {
	if !p.Alive() {
		return nil
	}
	if err := syscall.Kill(p.PID, syscall.SIGPWR); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, notedWithin)
	defer cancel()
	p.waitForEnd(ctx)
	return nil
}

// inHost calls f on a thread in the host's network namespace.
func (c *Cluster) inHost(h *Host, f func() error) error {
	errc := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		ns, err := netns.GetFromName(c.netns(h.Name))
		if err == nil {
			err = netns.Set(ns)
			ns.Close()
		}
		if err == nil {
			err = f()
		}
		errc <- err
	}()
	return <-errc
}

// cutPower is Kill for a host with a network namespace.
func (c *Cluster) cutPower(h *Host, sweep func(data string) error) error {
	for range 3 { // new processes may have been started meanwhile
		pids := c.family(h)
		if h.Process.Alive() {
			pids = append(pids, h.Process.PID)
		}
		for _, pid := range pids {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
				return err
			}
		}
		if len(pids) == 0 {
			break
		}
	}
	if h.Role != RoleNode {
		return nil
	}
	return errors.Join(sweep(c.DataDir(h)), volume.UnmountAll(c.DataDir(h)))
}

// family returns all processes of a host: those in its network namespace (the agent, its containerd
// and their shims), those with its data directory in their command line, and all their descendants.
// It excludes this process and its ancestors.
func (c *Cluster) family(h *Host) []int {
	dir, inside := c.DataDir(h), c.inside(h)
	children, parent := map[int][]int{}, map[int]int{}
	var roots []int
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, s := range stats {
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(s)))
		b, err := os.ReadFile(s)
		if err != nil {
			continue
		}
		_, rest, _ := strings.Cut(string(b), ") ")
		if f := strings.Fields(rest); len(f) > 1 && f[0] != "Z" {
			ppid, _ := strconv.Atoi(f[1])
			children[ppid] = append(children[ppid], pid)
			parent[pid] = ppid
		}
		args, err := os.ReadFile(filepath.Join(filepath.Dir(s), "cmdline"))
		if err == nil && namesBelow(string(args), dir) || inside(pid) {
			roots = append(roots, pid)
		}
	}
	seen := map[int]bool{}
	for pid := os.Getpid(); pid > 0; pid = parent[pid] {
		seen[pid] = true
	}
	var out []int
	for len(roots) > 0 {
		pid := roots[0]
		roots = roots[1:]
		if seen[pid] {
			continue
		}
		seen[pid] = true
		out = append(out, pid)
		roots = append(roots, children[pid]...)
	}
	return out
}

// inside returns a function that reports whether a process is in the host's network namespace.
func (c *Cluster) inside(h *Host) func(pid int) bool {
	ns, err := os.Stat(filepath.Join(netnsDir, c.netns(h.Name)))
	own, ownErr := os.Stat("/proc/thread-self/ns/net") // the main thread may be in another namespace
	if err != nil || ownErr != nil || os.SameFile(ns, own) {
		return func(int) bool { return false }
	}
	return func(pid int) bool {
		// Each thread has its own namespace: an agent's main thread may have been left in the one
		// for its network test.
		threads, _ := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task/*/ns/net"))
		return slices.ContainsFunc(threads, func(path string) bool {
			x, err := os.Stat(path)
			return err == nil && os.SameFile(ns, x)
		})
	}
}

// namesBelow reports whether a command line contains a path below a directory, and not below
// another one whose path ends the same.
func namesBelow(args, dir string) bool {
	for {
		at := strings.Index(args, dir+"/")
		if at < 0 {
			return false
		}
		if at == 0 || strings.IndexByte("\x00 =:,\"'", args[at-1]) >= 0 {
			return true
		}
		args = args[at+1:]
	}
}

// running returns the process that runs a host, even if it was not recorded: a killed command has
// recorded nothing, and after a reboot the recorded ids belong to other processes.
func (c *Cluster) running(h *Host) Process {
	inside := c.inside(h)
	if h.Process.Alive() && inside(h.Process.PID) {
		return h.Process
	}
	commands, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range commands {
		args, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(args), "\x00"+h.Role+"\x00run\x00") || !strings.Contains(string(args), "\x00--data\x00"+c.DataDir(h)+"\x00") {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if start, err := startTime(pid); err == nil && inside(pid) {
			return Process{PID: pid, Start: start}
		}
	}
	return Process{}
}
