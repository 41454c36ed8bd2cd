package cli

import (
	"context"
	"errors"
	"time"
)

// EndsWithin is how long a command may take to end after Ctrl-C or SIGTERM.
const EndsWithin = 500 * time.Millisecond

// failure returns the exit code of a failed command: that of the signal, if there was one.
func (s *Session) failure() ExitCode {
	var code ExitCode
	if errors.As(context.Cause(s.Ctx), &code) {
		return code
	}
	return ExitError
}

// Run runs a command, prints its error and returns its exit code.
func (s *Session) Run(command func() error) int {
	ctx := s.Ctx
	code := s.Exit(s.untilEnded(func() error { return s.reported(command()) }))
	if ctx.Err() == nil {
		s.awaitRenewal()
	}
	return code
}

// untilEnded runs a command and returns its error. After a signal it waits for endsWithin, and
// longer only if the command has set endsItself: calculations, reads from a terminal and writes to
// a full pipe cannot be cancelled.
func (s *Session) untilEnded(command func() error) error {
	signalled := s.Ctx.Done() // exec replaces s.ctx while its program runs
	ended := make(chan error, 1)
	go func() { ended <- command() }()
	select {
	case err := <-ended:
		return err
	case <-signalled:
	}
	select {
	case err := <-ended:
		return err
	case <-time.After(EndsWithin):
	}
	if s.EndsItself.Load() {
		return <-ended
	}
	return s.failure()
}

// Await returns the result of f, or the error of ctx if that ends first.
func Await[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		v, err := f()
		done <- result{v, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
