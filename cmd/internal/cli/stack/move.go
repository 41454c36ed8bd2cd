package stack

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
	"github.com/berthdev/berth/cmd/internal/view"
)

// MoveArgs say which volume moves, and where to.
type MoveArgs struct {
	lookup.VolumeArg
	To    string `complete:"node" placeholder:"NODE" help:"Node to move the volume to. Default: the node that the scheduler prefers, or with a local --class the node on which its pods run."`
	Class string `placeholder:"CLASS" help:"Volume class to move the volume to. Default: its current class."`
}

func (a MoveArgs) operation(x *object.PersistentVolume) object.Operation {
	return object.Operation{Name: object.OperationMove, On: []object.Ref{x.Ref()}, To: a.To, Class: a.Class}
}

// asksFor reports whether the arguments are consistent with a move that has begun.
func (a MoveArgs) asksFor(m *object.VolumeMove) bool {
	return cmp.Or(a.To, m.To.Node) == m.To.Node && (a.Class == "" || a.Class == object.ClassName(m.To.Class))
}

// PlanMoveCmd is `berth plan move`.
type PlanMoveCmd struct {
	MoveArgs
	GuardFlags
	PlanOutput
}

// Run plans what berth volume move does.
func (c *PlanMoveCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	x, err := lookup.FindVolume(s, cl, c.VolumeArg)
	if err != nil {
		return err
	}
	return planOperation(s, cl, c.operation(x), c.PlanOutput, plan.Options{Guards: c.guards()})
}

// VolumeMoveCmd is `berth volume move`.
type VolumeMoveCmd struct {
	MoveArgs
	Follow      bool `help:"Follow the move of the volume, or show how its last move has ended. This never starts a move."`
	Cancel      bool `help:"Cancel the move of the volume. Its pods stay on the old data, or start on it again."`
	AutoApprove bool `help:"Skip the interactive approval."`
	GuardFlags
	ApplyFlags
}

// Help returns the details for --help.
func (VolumeMoveCmd) Help() string {
	return "The data is copied while the pods run. They are stopped for the last changes, and start on the copy when it has been verified. After any failure they continue on the old data. " +
		"Volumes that one pod mounts move together. The move continues if the command is interrupted."
}

// Run plans and applies a move, or follows or cancels the one that the volume has.
func (c *VolumeMoveCmd) Run(s *cli.Session) error {
	return reportResult(s, c.run(s), c.ApplyFlags)
}

func (c *VolumeMoveCmd) run(s *cli.Session) applyResult {
	if c.Cancel && (c.To != "" || c.Class != "") {
		return refusal(&object.Error{Code: object.CodeInvalid, Message: "--cancel cannot be combined with --to or --class", Hint: "Cancel the move first, and then start another one."})
	}
	if c.Follow && (c.To != "" || c.Class != "" || c.Cancel || c.Detach) {
		return refusal(&object.Error{Code: object.CodeInvalid, Message: "--follow cannot be combined with --to, --class, --cancel or --detach", Hint: "To start a move and follow it, leave --follow out."})
	}
	cl, err := s.Connect()
	if err != nil {
		return refusal(err)
	}
	x, err := lookup.FindVolume(s, cl, c.VolumeArg)
	if err != nil {
		return refusal(err)
	}
	o := c.operation(x)
	if c.Follow && x.Spec.Move == nil {
		return refusal(object.Errorf(object.CodeInvalid, x.Ref(), "has never been moved"))
	}
	if c.Cancel || c.Follow || x.Moving() && c.asksFor(x.Spec.Move) {
		ctx, cancel := c.limit(s.Ctx, 0)
		defer cancel()
		t := newTracker(ctx, s, cl, c.JSON)
		if c.Cancel {
			return t.cancelMove(x, c.Detach)
		}
		return t.rejoinMove(x, &o, c.Detach)
	}
	p, err := makePlan(s, cl, &plan.Request{Options: plan.Options{Guards: c.guards()}, Operation: &o})
	if err != nil {
		return refusal(err)
	}
	job := &applyJob{client: cl, request: object.ApplyRequest{Plan: *p}, show: true}
	if !c.AutoApprove {
		job.question, job.detail = fmt.Sprintf("Do you want to move %s?", x.Ref()), "Its pods will be stopped for the pause that is shown above."
	}
	return applyPlan(s, job, c.ApplyFlags)
}

// rejoinMove follows a move that an earlier command has begun, or reports how it has ended.
func (t tracker) rejoinMove(x *object.PersistentVolume, o *object.Operation, detach bool) applyResult {
	if detach {
		return applyResult{Outcome: outcomeAccepted, operation: o}
	}
	if m := x.Spec.Move; m.Active() {
		fmt.Fprintf(t.out, "%s is being moved to %s. Following the move.\n", x.Ref(), m.Destination())
	} else {
		fmt.Fprintf(t.out, "The last move of %s ended at %s.\n", x.Ref(), m.Since.UTC().Format("2006-01-02 15:04 MST"))
	}
	end, err := t.awaitMoves(o, []object.Ref{x.Ref()})
	if err != nil {
		return applyResult{Outcome: outcomeUnknown, err: err}
	}
	rev := &object.Revision{Status: end}
	return applyResult{Outcome: outcome.Of(outcome.History{Revision: rev}).State, Status: &rev.Status, revision: rev, operation: o}
}

// cancelMove asks the masters to give a move up, and waits until they have.
func (t tracker) cancelMove(x *object.PersistentVolume, detach bool) applyResult {
	_, err := client.Update(t.s.Ctx, t.client, x.Ref(), func(x *object.PersistentVolume) error {
		if !x.Moving() {
			return object.Errorf(object.CodeInvalid, x.Ref(), "is not being moved")
		}
		cancelled := *x.Spec.Move
		cancelled.Cancel, x.Spec.Move = true, &cancelled
		return nil
	})
	if err == nil && !detach {
		_, err = t.client.WaitFor(t.ctx, x.Ref(), func(o object.Object) (bool, error) {
			y, ok := o.(*object.PersistentVolume)
			if ok && y.Spec.Move != nil && y.Spec.Move.Phase == object.MoveDone {
				e := object.Errorf(object.CodeInvalid, x.Ref(), "has moved to %s, because a pod started on the copy before the move could be cancelled", y.Spec.Move.Destination())
				e.Hint = "To move it back: " + object.MoveCommand(x.Ref()) + " --to " + y.Spec.Move.From.Node
				return false, e
			}
			return !ok || !y.Moving(), nil
		})
	}
	if err != nil {
		return uncommitted(err)
	}
	return applyResult{Outcome: outcome.Complete, Changed: true, note: fmt.Sprintf("The move of %s is cancelled. Its data stays on %s.", x.Ref(), x.Spec.Move.From.Node)}
}

// awaitMoves shows the progress of an operation's moves until all have ended. The result describes the first one
// that has failed.
func (t tracker) awaitMoves(o *object.Operation, volumes []object.Ref) (object.RevisionStatus, error) {
	end := object.RevisionStatus{Phase: object.RevisionHealthy}
	if len(volumes) == 0 {
		return end, nil
	}
	only := client.WatchOptions{Kinds: []object.Kind{object.KindVolume}}
	if !slices.ContainsFunc(volumes, func(r object.Ref) bool { return r.Namespace != volumes[0].Namespace }) {
		only.Namespace = volumes[0].Namespace
	}
	open, shown := slices.Clone(volumes), map[object.Ref]string{}
	var m client.Mirror
	err := t.client.WatchUntil(t.ctx, only, &m, func([]object.WatchEvent) (bool, error) {
		open = slices.DeleteFunc(open, func(ref object.Ref) bool {
			x, _ := m.Objects[ref].(*object.PersistentVolume)
			text, failed := "the volume was deleted or replaced during its move", true
			if x != nil && x.Spec.Move != nil {
				text, failed = view.MoveState(x), x.Spec.Move.Phase == object.MoveFailed
			}
			if text != shown[ref] {
				shown[ref] = text
				_ = view.MoveProgress(t.out, ref, text, t.s.Style(t.s.Stdout)) // the result reports an output that fails
			}
			if failed && end.Phase != object.RevisionFailed {
				end.Phase, end.Object, end.Reason, end.Message = object.RevisionFailed, ref, "move_failed", text
			}
			if !failed && !x.Moving() {
				t.adviseOnClass(x)
			}
			return failed || !x.Moving()
		})
		return len(open) == 0, nil
	})
	switch {
	case t.s.Ctx.Err() != nil && len(open) > 0:
		fmt.Fprintf(t.s.Stderr, "\nInterrupted. %s\n", howToFollow(o))
		return end, cli.ExitCode(cli.ExitError)
	case t.ctx.Err() != nil && len(open) > 0:
		return end, &object.Error{Code: object.CodeTimeout, Ref: open[0], Message: "was not moved before --timeout expired", Hint: howToFollow(o)}
	}
	return end, err
}

// howToFollow returns advice for a move or a drain that the command does not wait for any longer.
func howToFollow(o *object.Operation) string {
	commands := make([]string, len(o.On))
	for i, on := range o.On {
		commands[i] = followCommand(o, on)
	}
	return fmt.Sprintf("The %s continues on the masters. Follow it with: %s", o.Name, strings.Join(commands, "; "))
}

// followCommand returns the command that follows the move of a volume or the drain of a node.
func followCommand(o *object.Operation, on object.Ref) string {
	switch {
	case o.Name == object.OperationMove:
		return object.MoveCommand(on) + " --follow"
	case o.MoveVolumes:
		return "berth node drain " + on.Name + " --move-volumes"
	}
	return "berth node drain " + on.Name
}

// adviseOnClass says what to change in the configuration of a volume that has moved to another class.
func (t tracker) adviseOnClass(x *object.PersistentVolume) {
	class := object.ClassName(x.Spec.Class)
	edit := fmt.Sprintf("set class = %q in", class)
	if class == object.DefaultClass { // naming it would need a volume_class block, and the permission to read that
		edit = "remove the class from"
	}
	switch {
	case class == object.ClassName(x.Spec.Move.From.Class) || x.Spec.Stack == "":
	case x.Spec.Of.IsZero():
		fmt.Fprintf(t.out, "In the configuration of the stack %s, %s %s.\n", x.Spec.Stack, edit, cmp.Or(x.Address, x.Ref().Address()))
	default:
		fmt.Fprintf(t.out, "When the volumes of all members have moved, %s the volume %q of %s, in the configuration of the stack %s.\n", edit, x.Spec.As, x.Spec.Of.Address(), x.Spec.Stack)
	}
}

// DrainWithVolumes drains a node and moves its volumes, or follows the drain that does so. It asks for approval
// if it starts a move.
func DrainWithVolumes(s *cli.Session, cl *client.Client, node object.Ref, options DrainOptions) error {
	o := object.Operation{Name: object.OperationDrain, On: []object.Ref{node}, MoveVolumes: true}
	p, err := makePlan(s, cl, &plan.Request{Operation: &o})
	if err != nil {
		return err
	}
	if len(p.Operation.Moves) > 0 {
		job := &applyJob{client: cl, request: drainRequest(p, options), show: true}
		if !options.AutoApprove {
			job.question = fmt.Sprintf("Do you want to drain %s and move %s?", node.Name, cli.Plural(len(p.Operation.Moves), "volume"))
			job.detail = "The pods that mount a volume will be stopped for the pause that is shown above."
		}
		if r := applyPlan(s, job, ApplyFlags{Detach: true}); r.err != nil {
			return r.err
		}
		fmt.Fprintln(s.Stdout)
	} else {
		if err := showDrain(s, p); err != nil {
			return err
		}
		if err := cl.StartDrain(s.Ctx, node.Name, options.AllowOutage); err != nil {
			return err
		}
	}
	if fmt.Fprintf(s.Stdout, "%s is being drained\n", node.Name); options.NoWait {
		return nil
	}
	end, err := newTracker(s.Ctx, s, cl, false).awaitMovesFrom(node.Name, p.Operation)
	if err != nil {
		return err
	}
	if end.Phase == object.RevisionFailed {
		return reportResult(s, applyResult{Outcome: outcome.Failed, revision: &object.Revision{Status: end}, operation: &o}, ApplyFlags{})
	}
	return followDrain(s, cl, node.Name, options, true)
}

func drainRequest(p *object.Plan, options DrainOptions) object.ApplyRequest {
	return object.ApplyRequest{Plan: *p, AllowUnplaced: true, AllowFailure: true, AllowOutage: options.AllowOutage}
}

// awaitMovesFrom follows the moves of a drain, and those that were already leaving its node.
func (t tracker) awaitMovesFrom(node string, o *object.Operation) (object.RevisionStatus, error) {
	volumes, err := lookup.ListVolumes(t.s, t.client, "")
	if err != nil {
		return object.RevisionStatus{}, err
	}
	moving := movedVolumes(o)
	for _, x := range volumes {
		if x.Moving() && x.Spec.Move.From.OnDisk() == node && !slices.Contains(moving, x.Ref()) {
			moving = append(moving, x.Ref())
		}
	}
	return t.awaitMoves(o, moving)
}

func movedVolumes(o *object.Operation) (volumes []object.Ref) {
	for i := range o.Moves {
		volumes = append(volumes, o.Moves[i].Volume)
	}
	return volumes
}

// suggestMoves returns advice for a drain that has left volumes on a node, or "".
func suggestMoves(s *cli.Session, cl *client.Client, node string) string {
	volumes, _ := lookup.ListVolumes(s, cl, "") // the drain is complete also if its user may not read volumes
	volumes = slices.DeleteFunc(volumes, func(x *object.PersistentVolume) bool { return x.OnDisk() != node || x.GoesWithNode() || x.Moving() })
	if len(volumes) == 0 {
		return ""
	}
	return fmt.Sprintf("%s still has %s. To move the data to other nodes: berth node drain %[1]s --move-volumes\n", node, cli.Plural(len(volumes), "volume"))
}
