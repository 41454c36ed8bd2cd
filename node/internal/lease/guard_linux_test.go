package lease

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/clustertest/machine"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == guardCommand {
		if err := Guard(context.Background(), os.Args[2], os.Stdout); err != nil {
			log.Fatal(err)
		}
		return
	}
	m.Run()
}

func newMachine(t *testing.T) *Machine {
	t.Helper()
	if testing.Short() || !machine.Privileged() {
		t.Skip("needs root")
	}
	m := &Machine{Dir: filepath.Join(t.TempDir(), "leases"), Group: fmt.Sprintf("/berth-test-%d-%s", os.Getpid(), t.Name())}
	t.Cleanup(func() {
		must(t, m.Purge())
		if left := directories(m.Group); len(left) > 0 {
			t.Errorf("a purge has left %v", left)
		}
	})
	return m
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// startStubborn starts a shell with a child in a control group. It prints a line for each stop signal, and continues.
func startStubborn(t *testing.T, group string) (Container, *bufio.Reader) {
	t.Helper()
	cmd := exec.Command("sh", "-c", `trap 'echo signalled' USR1; read _; sleep 120 & echo ready; wait; wait; wait`)
	input, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, removeGroup(group))
		cmd.Wait()
	})
	must(t, join(group, cmd.Process.Pid))
	input.Close()
	lines := bufio.NewReader(output)
	lines.ReadString('\n')
	return Container{Group: group, PID: cmd.Process.Pid, Signal: int(unix.SIGUSR1)}, lines
}

func TestGuardStopsPods(t *testing.T) {
	m := newMachine(t)
	leases, outputs := map[string]Lease{}, map[string]*bufio.Reader{}
	add := func(pod string, l Lease) {
		c, output := startStubborn(t, m.Group+"-"+pod)
		l.Containers = []Container{c}
		leases[pod], outputs[pod] = l, output
	}
	running := func(pod string) int { return len(processes(m.Group + "-" + pod)) }
	ended := m.Now().Add(-time.Minute)
	add("valid", Lease{End: m.Now().Add(time.Hour)})
	add("graceful", Lease{End: ended, Grace: time.Hour})
	add("with-agent", Lease{End: ended, Grace: time.Hour, AgentStops: true})
	add("frozen", Lease{End: ended})
	setWherePresent(m.Group+"-frozen", "cgroup.freeze", "1")
	setWherePresent(m.Group+"-frozen", "freezer.state", "FROZEN")
	must(t, m.Save(leases))
	must(t, m.SetGuard(true))

	eventually(t, "the frozen pod is killed", func() bool { return running("frozen") == 0 })
	if line, _ := outputs["graceful"].ReadString('\n'); line != "signalled\n" {
		t.Fatalf("the pod in its grace period prints %q", line)
	}
	for _, pod := range []string{"valid", "graceful", "with-agent"} {
		if running(pod) != 2 {
			t.Errorf("the pod %s was killed too early", pod)
		}
		leases[pod] = Lease{End: ended, Containers: leases[pod].Containers, AgentStops: leases[pod].AgentStops}
	}
	must(t, m.Save(leases))
	for pod, output := range outputs {
		eventually(t, "the pod "+pod+" is killed", func() bool { return running(pod) == 0 })
		if rest, _ := io.ReadAll(output); len(rest) > 0 {
			t.Errorf("the pod %s got a stop signal too many", pod)
		}
	}
}

func TestGuardRunsWhileThereAreLeases(t *testing.T) {
	m := newMachine(t)
	var guards []int
	awaitNewGuard := func() {
		t.Helper()
		former := guards
		eventually(t, "only a new guard runs", func() bool {
			guards = processes(m.Group)
			return len(guards) == 1 && !slices.Equal(guards, former)
		})
	}
	table, err := Open(m)
	must(t, err)
	must(t, table.Grant("db", Lease{End: m.Now().Add(time.Hour)}))
	must(t, table.Cover("db", Container{Group: m.Group + "-db"}))
	awaitNewGuard()

	successor, err := Open(&Machine{Dir: m.Dir, Group: m.Group})
	must(t, err)
	ended := make(chan struct{})
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		successor.Supervise(t.Context(), slog.New(slog.DiscardHandler))
	}()
	awaitNewGuard()
	must(t, unix.Kill(guards[0], unix.SIGKILL))
	awaitNewGuard()

	must(t, successor.Release("db"))
	if left := directories(m.Group); len(left) > 0 {
		t.Errorf("the guard's control groups %v outlive the last lease", left)
	}
}
