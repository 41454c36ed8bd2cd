package ssh

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
)

const (
	maxOutput   = 4 << 20
	readTimeout = 2 * time.Minute
	stepTimeout = 30 * time.Minute
)

// Command is a script that runs as root.
type Command struct {
	// Script is for a POSIX shell. It starts in / with LC_ALL=C, and without set -e.
	Script string
	// Args are the script's positional parameters. No shell interprets them.
	Args []string
	// Stdin has secrets and uploads. It may be nil. If the client dies, the script sees an early end of it.
	Stdin io.Reader
	// Step is set if the script changes the machine. It then waits for earlier steps, finishes even if the client dies,
	// and is refused if the connection's lock has been lost.
	Step bool
	// Timeout limits the wait for the script. The default is 2 minutes, or 30 minutes for a step.
	Timeout time.Duration
}

// ExitError is the error of a script that has failed.
type ExitError struct {
	Destination string
	Status      int
	// Stderr has the last lines of standard error, in printable form.
	Stderr string
}

func (e *ExitError) Error() string {
	message := fmt.Sprintf("a command on %s failed with exit status %d", e.Destination, e.Status)
	if e.Stderr == "" {
		return message
	}
	return message + ": " + e.Stderr
}

// Run runs a command and returns its standard output, also with an ExitError. Pass the output through Printable
// before showing it. If ctx ends or the connection is lost, the script may still be running.
func (c *Conn) Run(ctx context.Context, command Command) ([]byte, error) {
	line, timeout := scriptLine(command.Script, command.Args...), cmp.Or(command.Timeout, readTimeout)
	if command.Step {
		line, timeout = c.stepLine(command), cmp.Or(command.Timeout, stepTimeout)
	}
	if strings.Contains(line, "\x00") {
		return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "an argument for %s contains a NUL character", c.Host().Destination)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stdout := &boundedOutput{exceeded: func() {
		fail(object.Errorf(object.CodeTooLarge, object.Ref{}, "a command on %s printed more than %d MiB", c.Host().Destination, maxOutput>>20))
	}}
	shell, err := c.openShell(ctx, stdout)
	if err != nil {
		return nil, err
	}
	defer shell.Kill()
	go func() {
		defer shell.Stdin.Close()
		fmt.Fprint(shell.Stdin, line)
		if command.Stdin != nil {
			_, _ = io.Copy(shell.Stdin, checkedInput{command.Stdin, fail}) // A script need not read all of its input.
		}
	}()
	select {
	case <-shell.Done():
	case <-ctx.Done():
	case <-time.After(timeout):
		fail(c.Host().Unreachable(fmt.Sprintf("a command has not finished within %s", object.Duration(timeout))))
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	err = c.exitError(shell)
	end := bytes.LastIndex(stdout.data, []byte(endMark))
	if end < 0 {
		return nil, cmp.Or(err, c.Host().Unreachable("the output of a command is incomplete"))
	}
	return stdout.data[:end], err
}

// exitError waits for a script, and returns nil if it has succeeded.
func (c *Conn) exitError(shell *openssh.Session) error {
	status, err := shell.Wait()
	if err != nil {
		return c.Host().Unreachable("the connection was lost during a command")
	}
	if status == 0 {
		return nil
	}
	stderr := shell.Stderr.String()
	if _, own, found := strings.Cut(stderr, beginMark); found {
		stderr = own
	}
	stderr = strings.Join(openssh.LastLines(stderr, 20), "\n")
	if status == lockedStatus {
		return c.Host().Failure(object.CodeConflict, ErrLocked, stderr, lockedHint)
	}
	return &ExitError{Destination: c.Host().Destination, Status: status, Stderr: stderr}
}

// boundedOutput collects up to maxOutput bytes.
type boundedOutput struct {
	data     []byte
	exceeded func()
}

func (b *boundedOutput) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > maxOutput+len(endMark) {
		b.exceeded()
		return 0, io.ErrShortWrite
	}
	b.data = append(b.data, p...)
	return len(p), nil
}

// checkedInput reports the errors of a reader, which io.Copy does not distinguish from those of the writer.
type checkedInput struct {
	from io.Reader
	fail func(error)
}

func (c checkedInput) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	if err != nil && err != io.EOF {
		c.fail(err)
	}
	return n, err
}
