package stack

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
	"github.com/berthdev/berth/cmd/internal/view"
)

// toEnd follows a revision until its outcome is known. If it is superseded, that includes following
// its successors.
func (t tracker) toEnd(at object.Applied, kinds []object.Kind) (applyResult, error) {
	began := time.Now()
	rev, waitsFor, err := t.follow(at, kinds)
	end := outcome.Outcome{State: outcome.Paused, WaitsFor: waitsFor}
	if err == nil && waitsFor == nil {
		end, err = t.awaitOutcome(rev)
	}
	if err != nil {
		return applyResult{}, t.stopped(at, err)
	}
	r := resultOf(rev, end)
	r.Applied, r.Duration = &at, object.Duration(time.Since(began).Round(time.Second))
	return r, nil
}

// outcomeNow returns the outcome of a revision as far as it is known, and what that is based on.
func (t tracker) outcomeNow(rev *object.Revision) (outcome.Outcome, outcome.History, error) {
	h := outcome.History{Revision: rev}
	if rev.Status.Phase != object.RevisionSuperseded {
		return outcome.Of(h), h, nil
	}
	stack, err := client.Get[*object.Stack](t.ctx, t.client, object.Ref{Kind: object.KindStack, Name: rev.Spec.Stack})
	if ignoreUnreadable(err) != nil {
		return outcome.Outcome{}, h, err
	}
	all, err := client.List[*object.Revision](t.ctx, t.client, object.KindRevision, client.ListOptions{Stack: rev.Spec.Stack})
	if err != nil {
		return outcome.Outcome{}, h, err
	}
	h.Stack = stack
	for _, r := range all {
		switch {
		case r.Spec.Number == rev.Spec.Number:
			h.Revision = r // with the objects of its changes
		case r.Spec.Number > rev.Spec.Number:
			h.Later = append(h.Later, r)
		}
	}
	return outcome.Of(h), h, nil
}

// awaitOutcome returns the outcome of a revision that has ended. It waits for the successors of a
// superseded one as long as they can still complete its changes.
func (t tracker) awaitOutcome(rev *object.Revision) (outcome.Outcome, error) {
	for announced := 0; ; {
		end, h, err := t.outcomeNow(rev)
		next := end.Successor
		if err != nil || end.State != outcome.Pending || next == nil {
			return end, err
		}
		if next.Number != announced {
			announced = next.Number
			fmt.Fprintf(t.out, "\nRevision %d was superseded by %s. Waiting for that revision to complete its changes.\n", rev.Spec.Number, view.SuccessorName(next))
		}
		if next.Revision == nil {
			err = t.awaitStackChange(h.Stack)
		} else {
			err = t.awaitSuccessor(h, next.Revision)
		}
		if err != nil {
			return end, err
		}
	}
}

// awaitSuccessor follows a successor until it has ended, or has opened a wave that decides the outcome.
func (t tracker) awaitSuccessor(h outcome.History, next *object.Revision) error {
	decided := false
	_, err := t.followUntil(appliedAs(next), revisionKinds(next), func(f *follower) bool {
		if f.rev.Status.Wave != next.Status.Wave {
			next.Status = f.rev.Status // next is among h.Later
			decided = outcome.Of(h).State != outcome.Pending
		}
		return decided || hasEnded(f.rev.Status.Phase)
	})
	return err
}

// awaitStackChange waits until a stack has another revision, or another healthy one. That is all
// that a caller can learn about a revision that it may not read.
func (t tracker) awaitStackChange(was *object.Stack) error {
	_, err := t.client.WaitFor(t.ctx, was.Ref(), func(o object.Object) (bool, error) {
		is, ok := o.(*object.Stack)
		return !ok || is.Spec.Revision != was.Spec.Revision || is.Status.Healthy != was.Status.Healthy, nil
	})
	return err
}
