package monitoring

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

func freeAddress(t *testing.T) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	check(t, l.Close())
	return l.Addr().String()
}

// masterProcess is a cluster of one master that berth master run runs.
type masterProcess struct {
	t                        *testing.T
	data, log, address, raft string
	cmd                      *exec.Cmd
}

func newMasterProcess(t *testing.T) *masterProcess {
	dir := t.TempDir()
	return &masterProcess{t: t, data: filepath.Join(dir, "master"), log: filepath.Join(dir, "log"), address: freeAddress(t), raft: freeAddress(t)}
}

// start starts the master with a new log, and waits until it has saved a snapshot and reports that.
func (m *masterProcess) start(flags ...string) {
	log := must(os.Create(m.log))
	defer log.Close()
	cmd := exec.CommandContext(m.t.Context(), "berth", append([]string{"master", "run", "--bootstrap", "--name=m1", "--data=" + m.data, "--listen=" + m.address, "--raft=" + m.raft}, flags...)...)
	cmd.Stdout, cmd.Stderr = log, log
	check(m.t, cmd.Start())
	m.cmd = cmd
	m.t.Cleanup(func() {
		_ = cmd.Wait() // it is killed unless the test has stopped it
		if m.t.Failed() {
			m.t.Log(read(m.t, m.log))
		}
	})
	m.awaitLog("saved a snapshot")
	clustertest.Eventually(m.t, "master list shows the snapshot", func() bool { return strings.Contains(m.berth("master", "list").Stdout, "ago, 1 kept") })
}

func (m *masterProcess) stop() {
	check(m.t, m.cmd.Process.Signal(syscall.SIGTERM))
	check(m.t, m.cmd.Wait())
}

func (m *masterProcess) awaitLog(text string) {
	clustertest.Eventually(m.t, "the master logs "+text, func() bool { return strings.Contains(read(m.t, m.log), text) })
}

// berth runs a command as the administrator.
func (m *masterProcess) berth(args ...string) e2e.Result {
	return e2e.Run(m.t.Context(), e2e.Env{"BERTH_CONFIG": filepath.Join(m.data, "admin", "config")}, args...)
}

// succeeds runs a command that must end with the exit code 0.
func (m *masterProcess) succeeds(args ...string) {
	m.t.Helper()
	if r := m.berth(args...); r.Code != 0 {
		m.t.Fatalf("berth %s: exit code %d\n%s", strings.Join(args, " "), r.Code, r.Output())
	}
}
