package stack

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
)

// holdLookupTimeout limits a request that only improves a message, and may be sent after --timeout has expired.
const holdLookupTimeout = 3 * time.Second

// waitsForPersonOrNode reports whether a revision is running but cannot continue by itself, as at a manual step.
func waitsForPersonOrNode(r *object.Revision) bool {
	return r.Status.Phase == object.RevisionRunning && (r.Status.Wait != "" || controller.NamesPersonOrNode(r.Status.Message))
}

// waitsForOtherStacks reports whether a revision of a sequence has yet to start, or has left the turn to the others.
func waitsForOtherStacks(r *object.Revision) bool {
	st := &r.Status
	return st.Phase == object.RevisionRunning && r.RollsInSequence() && !waitsForPersonOrNode(r) && (st.Wave == 0 || !st.Rolled.IsZero())
}

// namingBlocker returns rev for display. If it waits for other stacks, its message names held, which may be nil.
// The masters cannot store that message, because the readers of one stack may have no access to the other.
func namingBlocker(rev, held *object.Revision) *object.Revision {
	if held == nil || !waitsForOtherStacks(rev) {
		return rev
	}
	shown := *rev
	shown.Status.Message = fmt.Sprintf("waits for the stack %s, which %s", held.Spec.Stack, held.Status.Message)
	return &shown
}

// findHeld returns a revision, or another one of its sequence, if that waits for a person or a node. It returns
// nil if none does, or if the revisions cannot be read.
func (t tracker) findHeld(ref object.Ref) *object.Revision {
	ctx, cancel := context.WithTimeout(t.s.Ctx, holdLookupTimeout)
	defer cancel()
	all, err := client.List[*object.Revision](ctx, t.client, object.KindRevision, client.ListOptions{Rows: true})
	i := slices.IndexFunc(all, func(r *object.Revision) bool { return r.Ref() == ref })
	if err != nil || i < 0 {
		return nil
	}
	rev := all[i]
	if waitsForPersonOrNode(rev) {
		return rev
	}
	sequence := map[object.Ref]object.Object{}
	for _, r := range all {
		if r.Created == rev.Created {
			sequence[r.Ref()] = r
		}
	}
	return heldAmong(sequence, rev)
}

// describeHold returns a line that names the stack that findHeld finds and what it waits for, or "".
func (t tracker) describeHold(ref object.Ref) string {
	held := t.findHeld(ref)
	if held == nil {
		return ""
	}
	return fmt.Sprintf("The stack %s %s\n", held.Spec.Stack, held.Status.Message)
}

// printWait prints what a running revision waits for.
func (t tracker) printWait(rev *object.Revision) error {
	if waitsForOtherStacks(rev) {
		rev = namingBlocker(rev, t.findHeld(rev.Ref()))
	}
	return view.Waiting(t.out, rev, t.s.Style(t.out))
}
