package lab

import (
	"fmt"
	"os"
	"os/exec"
)

// Process is a program that runs in the background until its bed ends.
type Process struct {
	PID int
	Log string // the path of the file with its output

	name  string
	cmd   *exec.Cmd
	ended chan struct{}
}

// Start starts a command of this bed. Output that is not redirected yet goes to the file NAME.log.
func (b *Bed) Start(name string, cmd *exec.Cmd) (*Process, error) {
	log, err := os.Create(b.Path(name + ".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	if cmd.Stderr = log; cmd.Stdout == nil {
		cmd.Stdout = log
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start %s: %w", name, err)
	}
	p := &Process{PID: cmd.Process.Pid, Log: log.Name(), name: name, cmd: cmd, ended: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // Err reports the result
		close(p.ended)
	}()
	b.Defer(func() error { p.Kill(); return nil })
	return p, nil
}

// Kill ends the process and waits for its end.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended already
	<-p.ended
}

// Err returns nil while the process runs, and afterwards an error with the end of its output.
func (p *Process) Err() error {
	select {
	case <-p.ended:
		log, _ := os.ReadFile(p.Log)
		return fmt.Errorf("%s has ended (%s):\n%s", p.name, p.cmd.ProcessState, tail(string(log)))
	default:
		return nil
	}
}
