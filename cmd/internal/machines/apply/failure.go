package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
)

const continueAdvice = "Fix the cause, and apply again to continue."

// failure explains why the apply has stopped before, in or after a step.
func (r *run) failure(ctx context.Context, when string, index int, err error) error {
	step := &r.plan.Steps[index]
	if ctx.Err() != nil {
		err = withHint(context.Cause(ctx), continueAdvice)
	}
	err = fmt.Errorf("the apply stopped %s step %d (%s): %w", when, index+1, step, err)
	err = withHint(err, r.wayBack(index))
	if when == "after" && ctx.Err() == nil { // the errors of steps have their own logs
		err = withHint(err, r.journals(ctx, step))
	}
	return err
}

// wayBack says how to abandon the change to which a step belongs.
func (r *run) wayBack(index int) string {
	step := &r.plan.Steps[index]
	irreversible := slices.ContainsFunc(r.plan.Steps[:index+1], func(s machines.Step) bool { return s.RaisesFormat })
	switch {
	case step.FromVersion != "" && !irreversible:
		return fmt.Sprintf("To go back, set version = %q and apply.", step.FromVersion)
	case step.Flags != nil:
		return "To go back, restore the previous flags in the machine's block and apply."
	case step.MoveVolumes:
		return "To keep the machine and uncordon it, restore its roles and apply."
	case r.plan.Mark.Reboots[step.Machine] != "":
		return "To cancel the remaining reboots and uncordon the node, apply with --reboot none."
	}
	return ""
}

// journals returns the last log lines of the services that a step has started.
func (r *run) journals(ctx context.Context, step *machines.Step) string {
	m := r.machine(step.Machine)
	if m == nil || m.conn == nil || step.Kind == machines.StepLeave {
		return ""
	}
	var parts []string
	for _, role := range services(step.Roles) {
		if lines := m.host().Journal(ctx, role); lines != "" {
			parts = append(parts, fmt.Sprintf("\nThe journal of berth-%s on %s ends with:\n%s", role, m.Name, lines))
		}
	}
	return strings.Join(parts, "\n")
}

// withHint appends a line to the hint of an error, unless the error is nil.
func withHint(err error, hint string) error {
	if err == nil {
		return nil
	}
	e := object.Errorf(object.CodeOf(err), object.Ref{}, "%w", err)
	e.Hint = strings.TrimSpace(hintOf(err) + "\n" + hint)
	return e
}

func hintOf(err error) string {
	if e, ok := errors.AsType[*object.Error](err); ok {
		return e.Hint
	}
	return ""
}
