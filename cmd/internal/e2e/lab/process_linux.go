package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Process is a command that runs on a machine while the test goes on.
type Process struct {
	machine *Machine
	command string
	cmd     *exec.Cmd
	log     string // a file of the host; a pipe would stay open as long as any child of the process
	pidFile string // on the machine
	ended   chan struct{}
}

// Start starts a simple shell command, without a terminal.
func (m *Machine) Start(command string) *Process {
	l := m.lab
	l.t.Helper()
	log, err := os.CreateTemp(m.path(""), "process")
	l.check(err)
	defer log.Close()
	p := &Process{machine: m, command: command, log: log.Name(), pidFile: "/run/" + filepath.Base(log.Name()), ended: make(chan struct{})}
	// The outer shell stays, because nsenter would stop itself together with its own child.
	p.cmd = m.Command("sh", "-c", `setsid sh -ec "$0"; exit`, fmt.Sprintf("echo $$ >%s; exec %s", p.pidFile, command))
	p.cmd.Stdout, p.cmd.Stderr = log, log
	l.check(p.cmd.Start())
	go func() {
		_ = p.cmd.Wait() // Wait returns the exit code
		close(p.ended)
	}()
	return p
}

// Output returns what the process has written to standard output and standard error so far.
func (p *Process) Output() string { return p.machine.lab.read(p.log) }

// Signal sends a signal such as KILL to the process, but not to its children. It does nothing if the process has ended.
func (p *Process) Signal(name string) {
	p.machine.lab.t.Helper()
	p.machine.Run(fmt.Sprintf("kill -%s $(cat %s) || true", name, p.pidFile))
}

// Wait returns the exit code of the process.
func (p *Process) Wait() int {
	p.machine.lab.t.Helper()
	p.RunsUntil(func() bool { return false })
	return p.cmd.ProcessState.ExitCode()
}

// RunsUntil waits until a condition holds, and returns false if the process ends first. Meanwhile, machines can reboot.
func (p *Process) RunsUntil(condition func() bool) bool {
	l := p.machine.lab
	l.t.Helper()
	deadline := time.After(15 * time.Minute)
	for !condition() {
		l.completeReboots()
		select {
		case <-p.ended:
			return condition()
		case <-deadline:
			l.t.Fatalf("waited too long for %s:\n%s", p.command, p.Output())
		case <-time.After(20 * time.Millisecond):
		}
	}
	return true
}

// CommandLines returns what ps would show. It is cheap, and any goroutine may call it, also while the machine is off.
func (m *Machine) CommandLines() []string {
	pid, err := os.ReadFile(m.path("pid"))
	if err != nil {
		return nil
	}
	init := "/proc/" + strings.TrimSpace(string(pid))
	if name, _ := os.ReadFile(init + "/comm"); string(name) != "systemd\n" {
		return nil // it still has the host's /proc
	}
	var lines []string
	processes, _ := filepath.Glob(init + "/root/proc/[0-9]*")
	for _, process := range processes {
		if line, err := os.ReadFile(process + "/cmdline"); err == nil {
			lines = append(lines, strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
	return lines
}
