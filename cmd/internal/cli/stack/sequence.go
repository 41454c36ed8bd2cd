package stack

import (
	"context"
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
)

const awaitsReverts = "\nWaiting until all stacks are reverted.\n"

// showInOrder shows the progress of revisions that roll one after another, until all have rolled or one has failed. It
// returns a revision that is paused, or nil.
func (t tracker) showInOrder(all []object.Applied, kinds []object.Kind) (paused *object.Revision, _ error) {
	rolled := func(f *follower) bool {
		st := &f.rev.Status
		return hasEnded(st.Phase) || st.Phase == object.RevisionRunning && !st.Rolled.IsZero()
	}
	for i, a := range all {
		fmt.Fprintf(t.out, "\nStack %s, revision %d (%d of %d):\n", a.Stack, a.Number, i+1, len(all))
		rev, err := t.followUntil(a, kinds, rolled)
		if err != nil {
			return nil, t.stopped(a, err)
		}
		if rev.Status.Phase == object.RevisionPaused {
			paused = rev
			break
		}
		if p := rev.Status.Phase; p != object.RevisionRunning && p != object.RevisionHealthy {
			fmt.Fprint(t.out, awaitsReverts)
			break
		}
	}
	return paused, nil
}

// followSequence follows the revisions of a sequence. If one fails it waits until all are reverted.
func (t tracker) followSequence(all []object.Applied, kinds []object.Kind, parallel bool) (_ applyResult, err error) {
	var paused *object.Revision
	ended := map[object.Ref]*object.Revision{}
	if parallel {
		paused, err = t.showSideBySide(all, ended)
	} else {
		paused, err = t.showInOrder(all, kinds)
	}
	if err != nil {
		return applyResult{}, err
	}
	stacks := make([]applyResult, len(all))
	for i, a := range all {
		rev, err := paused, error(nil)
		switch {
		case ended[a.Revision] != nil:
			rev = ended[a.Revision]
		case paused == nil:
			rev, _, err = t.quiet().follow(a, nil)
		case paused.Ref() != a.Revision: // the others wait for it
			rev, err = client.Get[*object.Revision](t.ctx, t.client, a.Revision)
		}
		var end outcome.Outcome
		if err == nil {
			end, err = t.awaitOutcome(rev)
		}
		if err != nil {
			return applyResult{}, t.stopped(a, err)
		}
		stacks[i] = resultOf(rev, end)
		stacks[i].Applied = &a
	}
	return resultOfStacks(stacks), nil
}

// pausedAmong returns another revision of the sequence of rev that needs a decision, or nil. An abort of any of
// them is such a decision. The name of the first revision may be hidden from the caller, so it also compares the
// entry that has created them all.
func pausedAmong(all []*object.Revision, rev *object.Revision) (paused *object.Revision) {
	for _, other := range all {
		switch {
		case other.Created != rev.Created || other.Spec.Sequence.First != rev.Spec.Sequence.First:
		case other.Spec.Aborted != "":
			return nil
		case other.Status.Phase == object.RevisionPaused && other.Name != rev.Name:
			paused = other
		}
	}
	return paused
}

// pausedInSequence returns the paused revision of its sequence that a revision waits for now, or nil.
func (t tracker) pausedInSequence(rev *object.Revision) (*object.Revision, error) {
	if rev.Status.Phase != object.RevisionRunning || !rev.RollsInSequence() {
		return nil, nil
	}
	all, err := client.List[*object.Revision](t.ctx, t.client, object.KindRevision, client.ListOptions{Rows: true})
	return pausedAmong(all, rev), err
}

// blockers are the other revisions of a sequence that keep a revision from ending. Each may be nil.
type blockers struct {
	paused *object.Revision // it has failed and needs a decision
	held   *object.Revision // it waits for a person or a node
}

// watchBlockers sends the blockers of rev whenever its sequence changes. It returns only with an error, such as
// that of ctx.
func watchBlockers(ctx context.Context, cl *client.Client, rev *object.Revision, changes chan<- blockers) error {
	together := client.Mirror{Keep: func(o object.Object) bool {
		return o.Head().Kind == object.KindRevision && o.Head().Created == rev.Created
	}}
	watch := client.WatchOptions{Kinds: []object.Kind{object.KindRevision}, Rows: true}
	return cl.WatchUntil(ctx, watch, &together, func([]object.WatchEvent) (bool, error) {
		var all []*object.Revision
		for _, o := range together.Objects {
			all = append(all, o.(*object.Revision))
		}
		select {
		case changes <- blockers{pausedAmong(all, rev), heldAmong(together.Objects, rev)}:
			return false, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
	})
}

// stacksOf returns the stacks of a plan for a question: the stack shop, the stacks platform, pay and 3 more.
func stacksOf(p *object.Plan) string {
	const most = 5
	names := p.Stacks()
	if len(names) == 1 {
		return "the stack " + names[0]
	}
	more := ""
	if n := len(names) - most; n > 0 {
		names, more = names[:most], fmt.Sprintf(" and %d more", n)
	}
	return "the stacks " + strings.Join(names, ", ") + more
}
