package openssh

import (
	"io"
	"os/exec"
	"strings"
)

// Session is an ssh process that uses one channel of a connection.
type Session struct {
	Stdin  io.WriteCloser
	Stderr Tail

	conn *Conn
	cmd  *exec.Cmd
	done chan struct{}
}

// Start gives a command line to the login shell. If sshd allows no more sessions on the connection (MaxSessions), ssh
// logs in again for this one.
func (c *Conn) Start(commandLine string, stdout io.Writer) (*Session, error) {
	return c.start(stdout, nil, commandLine)
}

func (c *Conn) start(stdout io.Writer, flags []string, remote ...string) (*Session, error) {
	prompt := c.options.Prompt && !c.options.multiplexes()
	s := &Session{conn: c, cmd: c.command(c.life, prompt, flags, remote...), done: make(chan struct{})}
	s.cmd.Stdout = stdout
	s.cmd.Stderr = &s.Stderr
	var err error
	if s.Stdin, err = s.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := s.cmd.Start(); err != nil {
		if !c.isOpen() {
			return nil, s.lost()
		}
		return nil, err
	}
	go func() {
		defer close(s.done)
		_ = s.cmd.Wait() // Wait of the session reads the status.
	}()
	return s, nil
}

// Done is closed when the process has ended and its output has been written.
func (s *Session) Done() <-chan struct{} { return s.done }

// Wait returns the exit status of the remote command, or ErrUnreachable if there is none.
func (s *Session) Wait() (int, error) {
	<-s.done
	status := s.cmd.ProcessState.ExitCode()
	if status < 0 || status == FailureStatus {
		return 0, s.lost()
	}
	return status, nil
}

func (s *Session) lost() error {
	return s.conn.host.Unreachable(strings.Join(append([]string{"the connection was lost"}, LastLines(s.Stderr.String(), 1)...), ": "))
}

// Kill ends the local process. Call it only after the host has answered on the channel: the master process exits, with
// all its channels, if it receives a confirmation for a process that is gone. Until then, close Stdin instead.
func (s *Session) Kill() {
	_ = s.cmd.Process.Kill() // It may have ended already.
}
