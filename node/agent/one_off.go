package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

const (
	// commandTime is how long the container of a one-off pod waits for its command.
	commandTime = time.Minute
	// handOverTime is how long a request waits for the runner to take its command.
	handOverTime = 10 * time.Second
	// exitNotStarted is the exit code of a command that Berth could not start.
	exitNotStarted = 125
)

// attacher is a runtime that connects clients to containers; see container.Spec.Attached.
type attacher interface {
	Attach(ctx context.Context, id string, c container.Command) (int, error)
}

// commandStart passes the command of a one-off pod from the client's request to the runner, and the result back.
type commandStart struct {
	command container.Command
	abort   context.CancelCauseFunc // keeps the runner from another attempt, which might run the command twice

	done chan struct{} // closed when one of the following is set
	id   string
	err  error
}

// runCommand waits for a client's command, starts the container with it, and waits for its exit. It returns false if
// ctx ends first.
func (r *runner) runCommand(ctx context.Context) (outcome, bool) {
	r.w.change(func(*object.PodStatus) {
		r.status.Reason, r.status.Message = object.ReasonAwaitsCommand, "waits for berth run to send the command"
	})
	select {
	case r.command = <-r.commands:
	case <-time.After(commandTime):
	case <-ctx.Done():
	}
	if r.command == nil {
		return outcome{code: exitNotStarted, at: now(), notStarted: "berth run has disconnected"}, ctx.Err() == nil
	}
	return r.runReceivedCommand(ctx)
}

func (r *runner) runReceivedCommand(ctx context.Context) (outcome, bool) {
	start := r.command
	starting, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	start.abort = abort
	id, began, ok := r.start(starting)
	start.id, start.err = id, context.Cause(starting)
	close(start.done)
	r.command = nil
	if !ok {
		// The error may quote the command, so only its client gets it.
		return outcome{code: exitCodeOf(start.err), at: now(), notStarted: "its program could not be executed"}, ctx.Err() == nil
	}
	return r.watch(ctx, id, began)
}

func exitCodeOf(startErr error) int {
	if program := new(container.ProgramError); errors.As(startErr, &program) {
		return program.ExitCode
	}
	return exitNotStarted
}

// startCommand hands a client's command to the runner, and connects the client to it. With detach, it returns when the
// command has started.
func (r *runner) startCommand(ctx context.Context, c container.Command, detach bool) (int, error) {
	runtime, ok := r.w.a.cfg.Runtime.(attacher)
	if !ok {
		return -1, object.Errorf(object.CodeInvalid, r.w.pod.Ref(), "container %s does not wait for a command", r.c.Name)
	}
	start := &commandStart{command: c, done: make(chan struct{})}
	select {
	case r.commands <- start:
	case <-time.After(handOverTime):
		if !r.c.AwaitsCommand {
			return -1, object.Errorf(object.CodeInvalid, r.w.pod.Ref(), "container %s is not waiting for a restart; while it runs, use berth exec", r.c.Name)
		}
		return -1, object.Errorf(object.CodeConflict, r.w.pod.Ref(), "container %s no longer waits for a command", r.c.Name)
	case <-ctx.Done():
		return -1, context.Cause(ctx)
	}
	<-start.done
	if start.id == "" {
		fmt.Fprintf(c.Stderr, "The command was not started: %v\r\n", start.err)
		return exitCodeOf(start.err), nil
	}
	if detach {
		gone, cancel := context.WithCancel(ctx)
		cancel()
		_, _ = runtime.Attach(gone, start.id, c) // it only releases the streams
		return 0, nil
	}
	return runtime.Attach(ctx, start.id, c)
}
