//go:build linux

package dev

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// elsewhere is set for a program of a host whose first thread leaves the host's network, as that
// of an agent may do when it tests the network.
const elsewhere = "BERTH_TEST_ELSEWHERE"

func init() {
	if os.Getenv(elsewhere) != "n2" {
		return
	}
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		panic(err)
	}
	time.Sleep(time.Hour) // until the test ends it
}

// waitFor waits until a condition holds.
func waitFor(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); !holds(); {
		if time.Now().After(end) {
			t.Fatalf("not in time: %s", what)
		}
		runtime.Gosched()
	}
}

// A host's agent is found when no command has noted it, and ends with its host; a cluster is
// found when its dev.json is gone; and neither its name nor its hosts go to another one.
func TestWhatNoFileKnowsIsFound(t *testing.T) {
	needFirewall(t)
	dir := filepath.Join(t.TempDir(), "dev")
	ranges := Ranges{Subnet: "10.231.9.0/24", Pods: "10.236.0.0/16", NodeBits: 24, Services: "10.237.0.0/16"}
	c, err := New(dir, testName(), ranges, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Down(context.Background(), func(string) {}, nothing) })
	if err := errors.Join(c.Add(RoleMaster, 1, nil), c.Add(RoleNode, 2, nil), c.Network()); err != nil {
		t.Fatal(err)
	}
	for _, h := range c.File.Hosts {
		program := []string{"/bin/sh", "-c", "sleep 1000; :", "berth"}
		if h.Name == "n2" {
			program = os.Args[:1] // see init
		}
		if err := c.Start(h, append(program, h.Role, "run", "--data", c.DataDir(h), "--listen"), []string{elsewhere + "=" + h.Name}); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, "the first thread of n2 is elsewhere", func() bool {
		h, err := c.Host("n2")
		if err != nil {
			t.Fatal(err)
		}
		first, err := os.Stat(filepath.Join("/proc", strconv.Itoa(h.Process.PID), "ns/net"))
		own, ownErr := os.Stat(filepath.Join(netnsDir, c.netns("n2")))
		return err == nil && ownErr == nil && !os.SameFile(first, own)
	})
	noted := map[string]Process{}
	for _, h := range c.File.Hosts {
		noted[h.Name], h.Process = h.Process, Process{PID: os.Getpid(), Start: "1"} // as after a start of the machine
	}
	if err := c.save(); err != nil {
		t.Fatal(err)
	}
	again, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range again.File.Hosts {
		if h.Process != noted[h.Name] {
			t.Errorf("%s runs as %+v, found %+v", h.Name, noted[h.Name], h.Process)
		}
	}

	other, err := New(filepath.Join(t.TempDir(), "other"), c.File.Name, Ranges{Subnet: "10.231.10.0/24", Pods: "10.238.0.0/16", Services: "10.239.0.0/16"}, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Network(); err == nil || !strings.Contains(err.Error(), dir) {
		t.Errorf("another cluster of the same name: %v, want an error that names %s", err, dir)
	}

	if err := os.Remove(filepath.Join(dir, "dev.json")); err != nil {
		t.Fatal(err)
	}
	if err := c.Free(); err == nil || !strings.Contains(err.Error(), "has lost its dev.json") {
		t.Errorf("a new cluster where one is left: %v", err)
	}
	lost, err := Lost(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := lost.Down(t.Context(), func(string) {}, nothing); err != nil {
		t.Fatal(err)
	}
	for name, p := range noted {
		if p.Alive() {
			t.Errorf("the process of %s is left", name)
		}
	}
	if _, err := netlink.LinkByName(c.File.Bridge); !errors.As(err, new(netlink.LinkNotFoundError)) {
		t.Errorf("the bridge is left: %v", err)
	}
	if _, err := Lost(dir); !errors.Is(err, ErrNone) {
		t.Errorf("Lost after Down = %v, want ErrNone", err)
	}
}

func TestCommandLinesOfAHost(t *testing.T) {
	for args, want := range map[string]bool{
		"containerd\x00--config\x00/d/n1/c.toml\x00": true,
		"containerd\x00--config=/d/n1/c.toml\x00":    true,
		"/d/n1/run\x00":                        true,
		"agent\x00--data\x00/other/d/n1/x\x00": false,
		"agent\x00--data\x00/d/n10/x\x00":      false,
		"agent\x00/x/d/n1/a\x00/d/n1/b\x00":    true,
	} {
		if got := namesBelow(args, "/d/n1"); got != want {
			t.Errorf("%q: %v", args, got)
		}
	}
}

// Commands take turns, also when one of them removes the directory that they lock.
func TestLock(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "dev")
	var inside, most atomic.Int32
	var wg sync.WaitGroup
	for i := range 6 {
		wg.Go(func() {
			unlock, err := Lock(t.Context(), dir, nil)
			if err != nil {
				t.Error(err)
				return
			}
			defer unlock()
			most.Store(max(most.Load(), inside.Add(1)))
			if err := os.WriteFile(filepath.Join(dir, "f"), nil, 0o600); err != nil {
				t.Error(err)
			}
			inside.Add(-1) // without the directory, the next one may come
			if i%2 == 0 {
				if err := os.RemoveAll(dir); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if most.Load() != 1 {
		t.Errorf("%d at once", most.Load())
	}
	unlock, err := Lock(t.Context(), dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	ctx, cancel := context.WithCancel(t.Context())
	if _, err := Lock(ctx, dir, cancel); !errors.Is(err, context.Canceled) {
		t.Errorf("Lock that was given up = %v", err)
	}
}
