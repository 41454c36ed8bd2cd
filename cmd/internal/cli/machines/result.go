package machines

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// result is the JSON output of an apply. Its fields and outcomes have the same meanings as those for stacks.
type result struct {
	Outcome   string             `json:"outcome"`
	Changed   bool               `json:"changed"` // a step has begun
	ClusterID string             `json:"cluster_id,omitempty"`
	Steps     []machines.Step    `json:"steps,omitempty"`    // that are complete
	Restores  []machines.Restore `json:"restores,omitempty"` // that are unfinished
	Duration  object.Duration    `json:"duration,omitempty"`
	Error     *object.Error      `json:"error,omitempty"`
}

// report prints the result of an apply, and returns the error for its exit code.
func (a *application) report(failure error, f stack.ApplyFlags) error {
	r := a.result
	interrupted := failure != nil && a.s.Ctx.Err() != nil
	if interrupted {
		failure = cli.ExitCode(cli.ExitError)
	}
	if failure != nil {
		r.Error = cmp.Or(a.s.ErrorObject(failure), &object.Error{Code: object.CodeInvalid, Message: "the plan was not approved"})
	}
	switch {
	case failure == nil && r.Changed:
		r.Outcome = "complete"
		fmt.Fprintf(a.out, "\nApply complete! %s in %s.\n", cli.Plural(len(r.Steps), "step"), r.Duration)
	case failure == nil:
		r.Outcome = "unchanged"
		fmt.Fprintln(a.out, "\nApply complete! No machine was changed.")
	case !r.Changed:
		r.Outcome = "refused"
	case interrupted:
		r.Outcome = "unknown"
		fmt.Fprintln(a.s.Stderr, "\nInterrupted. The current step may still finish, and a node may stay cordoned. Run the same command to continue.")
	default:
		r.Outcome = "failed"
		if !errors.As(failure, new(cli.ExitCode)) {
			a.s.PrintError(failure)
		}
		failure = errors.Join(cli.ExitCode(cli.ExitFailed), failure)
	}
	for _, restore := range r.Restores {
		a.s.Diagnose(object.Diagnostics{restore.Warning()})
	}

	var err error
	if f.JSON {
		err = a.s.JSON(r)
	}
	if f.JSONInto != "" {
		err = errors.Join(err, cli.WriteNamed(f.JSONInto, func(w io.Writer) error { return display.JSON(w, r) }))
	}
	if failure != nil && err != nil {
		a.s.PrintError(err)
	}
	return cmp.Or(failure, err)
}
