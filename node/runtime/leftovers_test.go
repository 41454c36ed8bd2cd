package runtime

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/node/internal/mounts"
	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

// TestLostContainers makes containerd forget containers whose processes keep running.
func TestLostContainers(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	w := runtimetest.NewWorld(t, r)
	p := w.For(t)
	lost, recorded, unknown := p.Start(p.Spec("lost", "stubborn")), p.Start(p.Spec("recorded", "stubborn")), p.Start(p.Spec("unknown", "stubborn"))
	healthy := p.Start(p.Spec("healthy", "wait"))
	if err := r.client.ContainerService().Delete(r.ns(t.Context()), unknown.ID); err != nil {
		t.Fatal(err)
	}
	r.Close()
	r.recordExit(recorded.ID, -1, time.Now()) // as Berth 0.3 did for a lost task
	for _, s := range []container.Started{lost, recorded, unknown} {
		bundle := filepath.Join(r.words.directory(), s.ID)
		if err := errors.Join(mounts.UnmountAll(bundle), os.RemoveAll(bundle)); err != nil {
			t.Fatal(err)
		}
	}

	r = open(t, c)
	w.Runtime = r
	if left := r.cgroups.processes(unknown.ID); len(left) > 0 {
		t.Errorf("the container that containerd does not know still has the processes %v", left)
	}
	for _, s := range []container.Started{lost, recorded} {
		await(t, "the exit of "+s.ID, func() bool {
			status, _ := p.Status(s.ID)
			return status.State == container.Exited
		})
		if left := r.cgroups.processes(s.ID); len(left) > 0 {
			t.Errorf("container %s is listed as ended, but has the processes %v", s.ID, left)
		}
	}
	next := p.Spec("lost", "wait")
	next.Attempt = 1
	expectSameProcess(p, p.Start(next))
	expectSameProcess(p, healthy)
}

// When a shim dies, containerd asks runc to kill its containers, and reports their end even if that fails.
func TestShimIsKilledWithoutRunc(t *testing.T) {
	needContainers(t)
	runc := newMovable(t, "runc")
	c := testConfig(t)
	c.RuntimeBinary = runc.name
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	p := runtimetest.NewWorld(t, r).For(t)
	s := p.Start(p.Spec("db", "stubborn"))
	p.AwaitLine("db", "ready")
	runc.move(runc.former, runc.away)
	for _, shim := range shims(r.cfg) {
		if err := syscall.Kill(shim, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	p.End(s.ID)
	if left := r.cgroups.processes(s.ID); len(left) > 0 {
		t.Errorf("the exit was reported while the processes %v were running", left)
	}

	runc.move(runc.away, runc.next)
	t.Run("a process of an earlier attempt ends before the next one starts", func(t *testing.T) {
		stray := exec.Command("sleep", "3600")
		if err := stray.Start(); err != nil {
			t.Fatal(err)
		}
		defer stray.Wait()
		defer stray.Process.Kill()
		members := r.cgroups.file("pids", s.ID, "cgroup.procs")
		if err := errors.Join(os.MkdirAll(filepath.Dir(members), 0o755), os.WriteFile(members, []byte(strconv.Itoa(stray.Process.Pid)), 0)); err != nil {
			t.Fatal(err)
		}
		next := p.Spec("db", "wait")
		next.Attempt = 2
		if _, err := r.StartContainer(t.Context(), next); err != nil {
			t.Fatal(err)
		}
		if left := r.cgroups.processes(s.ID); len(left) > 0 {
			t.Errorf("the container started beside the processes %v", left)
		}
	})
}

// A control group that cannot be read may have processes, so it blocks later attempts of its container, and no others.
func TestUnreadableControlGroup(t *testing.T) {
	for _, unified := range []bool{false, true} {
		r := &Runtime{cgroups: cgroups{root: t.TempDir(), unified: unified, parent: "/node"}}
		db := container.Spec{Pod: mortalPod, Name: "db-1", Attempt: 3}
		if err := os.MkdirAll(r.cgroups.file("pids", r.containerID(db), "nested/cgroup.procs"), 0o755); err != nil {
			t.Fatal(err)
		}
		for _, other := range []container.Spec{{Pod: mortalPod, Name: "db"}, {Pod: orphanPod, Name: "db-1"}} {
			if err := r.endPredecessors(other); err != nil {
				t.Errorf("unified %t: container %s of pod %s cannot start: %v", unified, other.Name, other.Pod, err)
			}
		}
		db.Attempt++
		if err := r.endPredecessors(db); err == nil {
			t.Errorf("unified %t: the next attempt can start", unified)
		}
	}
}
