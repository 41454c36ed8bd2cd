package runtime

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

func TestHungContainerdIsRestarted(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.checkEvery = time.Second
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	p := runtimetest.NewWorld(t, r).For(t)
	stays := p.Start(p.Spec("stays", "wait"))
	if err := r.daemon.process().Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	await(t, "a failed health check", func() bool { return r.Health() != nil })
	await(t, "health", func() bool { return r.Health() == nil })
	if code, _ := p.Run(p.Spec("new", "exit", "5")); code != 5 {
		t.Errorf("a new container exits with %d", code)
	}
	if !alive(stays.PID) {
		t.Error("the restart has ended a container")
	}
}

// A probe must distinguish a slow command from a containerd that hangs, which is no fault of the container.
func TestCommandThatWaitsForHungContainerd(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.checkEvery = time.Hour // like a containerd that the agent does not own, it is not restarted
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	p := runtimetest.NewWorld(t, r).For(t)
	s := p.Start(p.Spec("web", "wait"))
	command := []string{"/program", "wait"}
	var away *container.UnavailableError
	if _, err := r.Exec(t.Context(), s.ID, command, time.Second); !errors.Is(err, context.DeadlineExceeded) || errors.As(err, &away) {
		t.Errorf("a slow command returned %v, want a timeout", err)
	}

	daemon := r.daemon.process()
	if err := daemon.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	_, err := r.Exec(t.Context(), s.ID, command, time.Second)
	if !errors.As(err, &away) {
		t.Errorf("a command without containerd returned %v, want an UnavailableError", err)
	}
	if err := daemon.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
}

func TestLogOfRunningContainerdIsTrimmed(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	if err := os.WriteFile(c.daemonLog(), []byte(strings.Repeat("old\n", daemonLogSize/4)+"newest\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	await(t, "a smaller log with the newest line", func() bool {
		if info, err := os.Stat(c.daemonLog()); err != nil || info.Size() > 2*daemonLogKept {
			return false
		}
		text, _ := os.ReadFile(c.daemonLog())
		return strings.Contains(string(text), "old\nnewest\n")
	})
}

func TestHungDiskIsReportedAndBlocksNoContainer(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.checkEvery, c.rescueEvery = 500*time.Millisecond, 200*time.Millisecond
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("mkfs.ext4 is not installed")
	}
	sh := func(script string) {
		t.Helper()
		if out, err := exec.Command("sh", "-ec", script, c.Root).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
	}
	sh(`mkdir "$0"; truncate -s 256M "$0.img"; mkfs.ext4 -qF "$0.img"; mount -o loop "$0.img" "$0"`)
	t.Cleanup(func() { sh(`umount -l "$0"`) })
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	p := runtimetest.NewWorld(t, r).For(t)
	s := p.Start(p.Spec("web", "wait"))
	stdout, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/1", s.PID), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer stdout.Close()
	stdout.SetDeadline(time.Now().Add(2 * time.Minute))

	func() {
		sh(`fsfreeze -f "$0"`)
		defer sh(`fsfreeze -u "$0"`)
		if _, err := stdout.WriteString(strings.Repeat(strings.Repeat("x", 1023)+"\n", 3*backlogSize/1024)); err != nil {
			t.Errorf("the container's output blocks: %v", err)
		}
		await(t, "an error about the disk", func() bool { return strings.Contains(fmt.Sprint(r.Health()), "has not completed a write") })
	}()

	await(t, "health", func() bool { return r.Health() == nil })
	await(t, "new lines after a note about the lost ones", func() bool {
		fmt.Fprintln(stdout, "thawed")
		noted := false
		for l := range r.Logs(t.Context(), container.LogQuery{Pod: p.Pod, Container: "web"}) {
			if noted && l.Text == "thawed" {
				return true
			}
			noted = noted || strings.Contains(l.Text, "a part of this log is lost")
		}
		return false
	})
	// Two readers of one pipe would reorder its lines.
	r.logs.rescuing.Lock()
	rescue := r.logs.rescues[r.logs.attemptDir(p.Pod, "web", 0)][0]
	r.logs.rescuing.Unlock()
	await(t, "the shim to be the only reader", func() bool {
		fmt.Fprintln(stdout, "thawed")
		return !pipe{rescue: rescue}.rescued()
	})
}
