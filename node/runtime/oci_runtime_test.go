package runtime

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

// movable is a program of this machine that a test installs in either of two directories on PATH.
type movable struct {
	t                  *testing.T
	name               string
	former, next, away string // its paths; the last one is not on PATH
}

// newMovable installs a program at its former path. It gets another name, so that the machine's own is never found.
func newMovable(t *testing.T, program string) movable {
	t.Helper()
	original, err := exec.LookPath(program)
	if err != nil {
		t.Fatal(err)
	}
	name, sbin, bin := "movable-"+program, t.TempDir(), t.TempDir()
	m := movable{t: t, name: name, former: filepath.Join(sbin, name), next: filepath.Join(bin, name), away: filepath.Join(t.TempDir(), name)}
	if err := os.WriteFile(m.former, fmt.Appendf(nil, "#!/bin/sh\nexec %q \"$@\"\n", original), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", sbin+":"+bin+":"+os.Getenv("PATH"))
	return m
}

func (m movable) move(from, to string) {
	m.t.Helper()
	if err := os.Rename(from, to); err != nil {
		m.t.Fatal(err)
	}
}

func expectUnavailable(t *testing.T, what string, err error) {
	t.Helper()
	if u := new(container.UnavailableError); !errors.As(err, &u) {
		t.Errorf("%s returned %v, want an UnavailableError", what, err)
	}
}

// expectSameProcess checks that a container still has its first process, and that it runs commands.
func expectSameProcess(p *runtimetest.Pod, s container.Started) {
	p.TB.Helper()
	if status, _ := p.Status(s.ID); status.State != container.Running || status.PID != s.PID || !alive(s.PID) {
		p.Errorf("container %s with process %d is now %+v", s.ID, s.PID, status)
	}
	if got, err := p.Exec(p.TB.Context(), s.ID, []string{"/program", "exit", "4"}, time.Minute); err != nil || got.ExitCode != 4 {
		p.Errorf("a command in %s ended with %d, %q, %v", s.ID, got.ExitCode, got.Stderr, err)
	}
}

// TestRuncMoves follows the installation of Docker's package, which removes runc and then adds it in another directory.
func TestRuncMoves(t *testing.T) {
	needContainers(t)
	runc, daemon := newMovable(t, "runc"), newMovable(t, "containerd")
	c := testConfig(t)
	c.Containerd = daemon.name

	c.RuntimeBinary = runc.former // Berth 0.3 recorded the absolute path in each container
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	w := runtimetest.NewWorld(t, r)
	p := w.For(t)
	old := p.Start(p.Spec("old", "wait"))
	r.Close()

	c.RuntimeBinary = runc.name
	r = open(t, c)
	w.Runtime = r
	current, stopping := p.Start(p.Spec("current", "wait")), p.Start(p.Spec("stopping", "wait"))
	p.AwaitLine("stopping", "ready")

	runc.move(runc.former, runc.away)
	for _, s := range []container.Started{old, current} {
		_, err := r.Exec(t.Context(), s.ID, []string{"/program", "say"}, time.Minute)
		expectUnavailable(t, "a command without runc", err)
	}
	_, err := r.StartContainer(t.Context(), p.Spec("early", "wait"))
	expectUnavailable(t, "a start without runc", err)
	expectUnavailable(t, "the self-test without runc", r.SelfTest(t.Context()))
	if err := r.Signal(t.Context(), stopping.ID, "SIGTERM"); err != nil {
		t.Fatal(err)
	}
	p.AwaitLine("stopping", "got terminated")

	runc.move(runc.away, runc.next)
	expectSameProcess(p, current)
	expectSameProcess(p, old)

	daemon.move(daemon.former, daemon.next)
	if err := r.daemon.process().Kill(); err != nil {
		t.Fatal(err)
	}
	await(t, "the moved containerd", func() bool { return r.daemon.program() == daemon.next && r.Health() == nil })
	expectSameProcess(p, current)
	expectSameProcess(p, old)
	added := p.Start(p.Spec("added", "wait"))

	for _, s := range []container.Started{old, current, stopping} {
		if err := r.Stop(t.Context(), s.ID, "", time.Minute); err != nil {
			t.Fatal(err)
		}
		if status, _ := p.Status(s.ID); status.State != container.Exited || status.ExitCode != 0 {
			t.Errorf("container %s was not stopped gracefully: %+v", s.ID, status)
		}
	}
	if err := r.SelfTest(t.Context()); err != nil {
		t.Error(err)
	}
	expectSameProcess(p, added)
	if _, err := os.Lstat(runc.former); err == nil {
		t.Error("the former path of runc remains, although no container needs it")
	}
}

// containerd 1.7 drops the tasks whose processes it cannot list with runc at its start.
func TestContainerdDoesNotStartWithoutRunc(t *testing.T) {
	c := testConfig(t)
	c.RuntimeBinary = "no-such-runc"
	_, err := Open(t.Context(), c)
	expectUnavailable(t, "Open", err)
	if exists(c.daemonLog()) {
		t.Error("containerd was started")
	}
}

func TestOnlyOwnLinksAreRemoved(t *testing.T) {
	dir, links := t.TempDir(), Config{Root: t.TempDir()}.programLinks()
	path := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(
		os.WriteFile(path("program"), nil, 0o755),
		links.create(path("needed"), path("program")),
		links.create(path("unused"), path("program")),
		links.create(path("broken"), path("missing")),
		links.create(path("reinstalled"), path("program")),
		os.Remove(path("reinstalled")),
		os.WriteFile(path("reinstalled"), nil, 0o755),
		links.retain([]string{path("needed"), path("broken")}),
	)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"program": true, "needed": true, "unused": false, "broken": false, "reinstalled": true} {
		if _, err := os.Lstat(path(name)); (err == nil) != want {
			t.Errorf("%s: %v, want it to exist: %t", name, err, want)
		}
	}
}
