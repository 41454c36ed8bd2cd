package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// Exit codes, as documented in docs/cli.md.
const (
	ExitOK          = 0
	ExitError       = 1
	ExitChanges     = 2 // plan --detailed-exitcode: there are changes
	ExitProblems    = 2 // status: something is failing
	ExitStale       = 3 // apply: the saved plan is stale
	ExitFailed      = 4 // apply: the rollout failed (and was reverted)
	ExitPolicy      = 5 // apply: refused by a guard, a policy or a freeze
	ExitUnplaceable = 6 // plan, apply: some pod fits on no node
	ExitUsage       = 64
	ExitCommand     = 125 // exec: the program's exit code is not known
	ExitInterrupted = ExitCode(130)
	ExitTerminated  = ExitCode(143)
)

// ExitCode is an error with an exit code, after everything has been printed.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// Exit prints an error, unless that has been done, and returns the exit code.
func (s *Session) Exit(err error) int {
	var code ExitCode
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &code) && code != ExitError:
		return int(code)
	case errors.As(err, &code), errors.Is(err, context.Canceled) && s.Ctx.Err() != nil:
		return int(s.failure())
	}
	s.PrintError(s.withDevHint(err))
	switch object.CodeOf(err) {
	case object.CodeStale:
		return ExitStale
	case object.CodeWouldFail:
		return ExitFailed
	case object.CodeUnplaceable:
		return ExitUnplaceable
	case object.CodeGuard, object.CodePolicy, object.CodeFrozen:
		return ExitPolicy
	}
	return ExitError
}

// ErrorObject returns the error of a command in the form of the API. It returns nil if the exit
// code is all that the command has to say.
func (s *Session) ErrorObject(err error) *object.Error {
	found := s.Diagnosed()
	var e *object.Error
	var code ExitCode
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		all := *e
		all.Diagnostics = slices.Concat(e.Diagnostics, found)
		return &all
	case s.Ctx.Err() != nil:
		return &object.Error{Code: object.CodeUnavailable, Message: "the command was interrupted"}
	case !errors.As(err, &code):
		return &object.Error{Code: object.CodeInternal, Message: err.Error(), Diagnostics: found}
	case slices.ContainsFunc(found, func(d object.Diagnostic) bool { return d.Code == object.CodeGuard }) && code == ExitPolicy:
		return &object.Error{Code: object.CodeGuard, Message: "the plan is refused", Diagnostics: found}
	case found.HasErrors():
		return &object.Error{Code: object.CodeInvalid, Message: "the configuration has errors", Diagnostics: found}
	}
	return nil
}

// reported passes the error of a command to ReportFailure, and returns it.
func (s *Session) reported(err error) error {
	e := s.ErrorObject(err)
	if e == nil || s.ReportFailure == nil {
		return err
	}
	found := s.Diagnosed()
	if !errors.As(err, new(ExitCode)) {
		found = append(found, display.ErrorDiagnostics(err)...)
	}
	if failed := s.ReportFailure(e, found); failed != nil {
		s.PrintError(failed)
	}
	return err
}
