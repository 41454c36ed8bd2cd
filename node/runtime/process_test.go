package runtime

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

const cdiSpec = `cdiVersion: 0.5.0
kind: vendor.example/gpu
devices:
- name: "0"
  containerEdits: {env: [GPU=zero], deviceNodes: [{path: /dev/gpu0, hostPath: /dev/null}]}
- name: "1"
  containerEdits: {env: [GPU=one], deviceNodes: [{path: /dev/gpu1, hostPath: /dev/null}]}
- name: GPU-8f2c
  containerEdits: {env: [GPU=zero], deviceNodes: [{path: /dev/gpu0, hostPath: /dev/null}]}
- name: all
  containerEdits: {env: [GPU=all]}
`

func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestEachDeviceIsCountedOnce(t *testing.T) {
	dev := writeFiles(t, map[string]string{"plain": ""})
	for name, target := range map[string]string{"stick": "/dev/null", "unplugged": "nothing", "stdin": "/dev/null"} {
		if err := os.Symlink(target, filepath.Join(dev, name)); err != nil {
			t.Fatal(err)
		}
	}
	got, err := findDevices(dev, []string{writeFiles(t, map[string]string{"gpu.yaml": cdiSpec, "broken.json": "{"}), filepath.Join(dev, "absent")})
	if want := "{[" + dev + "/stick] [vendor.example/gpu=0 vendor.example/gpu=1] [vendor.example/gpu=GPU-8f2c vendor.example/gpu=all]}"; fmt.Sprint(got) != want {
		t.Errorf("found %v, want %s", got, want)
	}
	if err == nil || !strings.Contains(err.Error(), "broken.json") || strings.Contains(err.Error(), "absent") {
		t.Errorf("the error is %v", err)
	}
}

// inside runs the test program in a running container, and returns its output.
func inside(p *runtimetest.Pod, id string, args ...string) string {
	p.TB.Helper()
	out, err := p.Exec(p.TB.Context(), id, append([]string{"/program"}, args...), time.Minute)
	if err != nil {
		p.TB.Fatal(err)
	}
	return strings.Join(strings.Fields(string(out.Stdout)), " ")
}

// until repeats a check until it holds.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited too long until %s", what)
		}
	}
}

func TestProcessSettings(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.CDIDirs = []string{writeFiles(t, map[string]string{"gpu.yaml": cdiSpec})}
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	w := runtimetest.NewWorld(t, r)

	t.Run("groups, limits and sysctls", func(t *testing.T) {
		p := w.For(t)
		s := p.Spec("c", "wait")
		s.User, s.Groups, s.Namespaces = "alice", []int{1000, 3456}, namespacesIn(c.State)(t, "host")
		s.Sysctls = map[string]string{"net.core.somaxconn": "1234", "kernel.msgmax": "4321"}
		s.Resources = container.Resources{OpenFiles: 2000, LockedMemory: 32 << 10}
		id := p.Start(s).ID
		for args, want := range map[string]string{
			"id":                                "1234 2345 [1000 2345 3456]",
			"read /proc/sys/net/core/somaxconn": "1234",
			"read /proc/sys/kernel/msgmax":      "4321",
			"read /proc/1/limits":               "Max open files 2000 2000 files Max locked memory 32768 32768 bytes",
		} {
			if got := inside(p, id, strings.Fields(args)...); !strings.Contains(got, want) {
				t.Errorf("%s: %q, want %q", args, got, want)
			}
		}
	})

	t.Run("limits beyond those of the machine", func(t *testing.T) {
		p := w.For(t)
		s := p.Spec("c", "wait")
		s.Resources = container.Resources{OpenFiles: 1 << 30, LockedMemory: 1<<63 - 1}
		started := p.Start(s)
		unlimited := strings.Contains(inside(p, started.ID, "read", "/proc/1/limits"), "Max locked memory unlimited unlimited")
		if noted := strings.Contains(strings.Join(started.Notes, "\n"), "locked memory"); unlimited == noted {
			t.Errorf("unlimited = %v, with the notes %q", unlimited, started.Notes)
		}
	})

	t.Run("devices", func(t *testing.T) {
		dir := t.TempDir()
		if err := unix.Mknod(filepath.Join(dir, "card0"), unix.S_IFCHR|0o600, int(unix.Mkdev(1, 7))); err != nil { // as /dev/full
			t.Fatal(err)
		}
		if err := os.Symlink("card0", filepath.Join(dir, "by-id")); err != nil {
			t.Fatal(err)
		}
		p := w.For(t)
		s := p.Spec("c", "wait")
		s.Devices = []container.Device{{Source: dir, Target: "/dev/dri"}, {Source: dir + "/by-id", Target: "/dev/zigbee"}}
		s.CDIDevices = []string{"vendor.example/gpu=1"}
		id := p.Start(s).ID
		for _, path := range []string{"/dev/dri/card0", "/dev/dri/by-id", "/dev/zigbee"} {
			if got := inside(p, id, "write", path, "x"); !strings.Contains(got, "no space left") {
				t.Errorf("%s is not the device: %q", path, got)
			}
		}
		if env, own, other := inside(p, id, "env", "GPU"), inside(p, id, "read", "/dev/gpu1"), inside(p, id, "read", "/dev/gpu0"); env != "one" || own != "" || !strings.Contains(other, "no such file") {
			t.Errorf("GPU=%s, its device: %q, the other: %q", env, own, other)
		}
		for want, change := range map[string]func(*container.Spec){
			"does not exist on this node":       func(s *container.Spec) { s.Devices = []container.Device{{Source: dir + "/absent"}} },
			"neither a device nor a directory":  func(s *container.Spec) { s.Devices = []container.Device{{Source: c.CDIDirs[0]}} },
			"has the device vendor.example/gpu": func(s *container.Spec) { s.CDIDevices = []string{"vendor.example/gpu=7"} },
		} {
			s := p.Spec("bad", "wait")
			change(&s)
			if _, err := p.StartContainer(t.Context(), s); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	})

	t.Run("reap", func(t *testing.T) {
		p := w.For(t)
		s := p.Spec("c", "wait")
		s.Reap, s.User, s.ReadOnlyRoot, s.CapDrop = true, "4000:4000", true, []string{"ALL"}
		id := p.Start(s).ID
		p.AwaitLine("c", "ready")
		if got := inside(p, id, "read", "/proc/1/cmdline"); !strings.HasPrefix(got, initTarget) {
			t.Errorf("the first process is %q", got)
		}
		if err := p.Stop(t.Context(), id, "SIGUSR1", time.Minute); err != nil {
			t.Fatal(err)
		}
		p.AwaitLine("c", "got user defined signal 1")
		s = p.Spec("code", "exit", "7")
		s.Reap = true
		if code, _ := p.Run(s); code != 7 {
			t.Errorf("the exit code is %d", code)
		}
	})
}

func TestSharedPIDNamespace(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	r := open(t, c)
	p := runtimetest.NewWorld(t, r).For(t)
	t.Cleanup(func() { r.Close() })
	start := func(name string, attempt int, args ...string) container.Started {
		t.Helper()
		s := p.Spec(name, args...)
		s.SharePID, s.Attempt = true, attempt
		return p.Start(s)
	}
	namespace := func(s container.Started) string {
		t.Helper()
		link, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", s.PID))
		if err != nil {
			t.Fatal(err)
		}
		return link
	}
	a, b := start("a", 0, "wait"), start("b", 0, "wait")
	shared := namespace(b)
	if own, _ := os.Readlink("/proc/self/ns/pid"); namespace(a) != shared || shared == own {
		t.Fatalf("the namespaces are %s and %s, and that of the node is %s", namespace(a), shared, own)
	}
	if list, _ := r.List(t.Context()); len(list) != 2 {
		t.Errorf("the list has %+v", list)
	}

	// The processes that a container leaves end with it, and are reaped.
	p.End(start("orphans", 0, "leave", "0").ID)
	until(t, "only the pause process, a, b and the command are left", func() bool { return inside(p, b.ID, "processes") == "4" })

	// The namespace outlives the first container, and the runtime.
	if err := r.Remove(t.Context(), a.ID); err != nil {
		t.Fatal(err)
	}
	r.Close()
	r = open(t, c)
	p.World.Runtime = r
	if a = start("a", 1, "wait"); namespace(a) != shared || namespace(b) != shared {
		t.Errorf("after the restarts, the namespaces are %s and %s instead of %s", namespace(a), namespace(b), shared)
	}

	// If the pause process dies, all containers do, and the next one gets a new namespace.
	pauses, _ := r.pauses(p.Pod)
	if err := syscall.Kill(pauses[0].snapshot().PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	until(t, "all have ended", func() bool {
		return !slices.ContainsFunc(r.statuses(), func(s container.Status) bool { return s.State == container.Running })
	})
	if got := inside(p, start("a", 2, "wait").ID, "processes"); got != "3" {
		t.Errorf("the new namespace has %s processes", got)
	}
	if err := r.RemovePod(t.Context(), p.Pod); err != nil || len(r.statuses()) > 0 {
		t.Errorf("%v, and left: %+v", err, r.statuses())
	}
}
