package stack

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
	"github.com/berthdev/berth/cmd/internal/view"
)

// staleBecause returns the error if it says that a plan is stale for this reason, and otherwise nil.
func staleBecause(err error, reason string) *object.Error {
	if e := new(object.Error); errors.As(err, &e) && e.Code == object.CodeStale && e.Reason == reason {
		return e
	}
	return nil
}

// blockedBySequence returns the error if it says that the plan or an unfinished revision of its stacks is a
// sequence, and otherwise nil.
func blockedBySequence(err error) *object.Error {
	if e := new(object.Error); errors.As(err, &e) && e.Code == object.CodeConflict && !e.Revision.IsZero() {
		return e
	}
	return nil
}

// awaitUnfinished waits until the revision that stands in the way of a plan has ended or, unless
// toEnd is set, has written its last wave. It returns the masters' refusal if that will not happen in time.
// isHeld reports whether the reason is a wait for a person or a node.
//
// try counts the refusals because of this revision. A caller who reads only a part of it cannot see
// whether all of the last wave is written, so the second wait lasts until the revision ends.
func (t tracker) awaitUnfinished(refused *object.Error, try int, toEnd bool) (isHeld bool, err error) {
	s := t.s
	rev, err := client.Get[*object.Revision](s.Ctx, t.client, refused.Revision)
	if err != nil || try > 2 {
		return false, refused
	}
	if try == 1 && rev.Status.Phase != object.RevisionPaused {
		fmt.Fprintf(s.Stderr, "Revision %d of %s, by %s, is being rolled out. Waiting for it.\n", rev.Spec.Number, rev.Spec.Stack, rev.Spec.Author)
	}
	var seen, waitsFor *object.Revision
	var unwritten map[object.Ref]bool
	var free, blocked bool
	limited, stop := t.quiet().untilHeld(rev)
	_, err = limited.followUntil(appliedAs(rev), revisionKinds(rev), func(f *follower) bool {
		if st := f.rev.Status; f.rev != seen {
			seen, unwritten = f.rev, unwrittenOf(f.rev)
			free = st.Phase.Final() || try == 1 && !toEnd && st.Phase != object.RevisionReverting && st.Wave >= f.rev.Spec.Waves && len(unwritten) == 0
			blocked = st.Phase == object.RevisionPaused || st.Wait != "" || controller.NamesPersonOrNode(st.Message)
		}
		waitsFor = f.waitsFor()
		return free || blocked || waitsFor != nil || f.rev.Status.Phase == object.RevisionRunning && f.isHeld(unwritten)
	})
	held := stop()
	gaveUp := *refused
	switch {
	case s.Ctx.Err() != nil:
		fmt.Fprintln(s.Stderr, "\nInterrupted. Nothing was written.")
		return false, errors.Join(cli.ExitCode(cli.ExitError), refused)
	case t.ctx.Err() != nil:
		gaveUp.Hint = strings.TrimSpace(fmt.Sprintf("Timed out waiting for revision %d of %s. To wait longer, raise --timeout.\n%s%s", rev.Spec.Number, rev.Spec.Stack, t.describeHold(rev.Ref()), refused.Hint))
	case err == nil && free:
		return false, nil
	case err == nil && waitsFor != nil:
		gaveUp.Hint = fmt.Sprintf("It continues only after a decision about revision %d of %s, which is paused. %s", waitsFor.Spec.Number, waitsFor.Spec.Stack, refused.Hint)
	case held != nil:
		gaveUp.Hint = fmt.Sprintf("It continues only after revision %d of %s, which waits for a person or a node: %s. %s", held.Spec.Number, held.Spec.Stack, held.Status.Message, refused.Hint)
	case err == nil:
		gaveUp.Hint = strings.TrimSpace("It continues only after a decision or a promotion. " + t.describeHold(rev.Ref()) + refused.Hint)
	}
	return err == nil || held != nil, &gaveUp
}

// untilHeld returns a tracker whose context ends when another revision of the sequence of rev waits for a person
// or a node. stop ends the watch, and returns that revision or nil.
func (t tracker) untilHeld(rev *object.Revision) (limited tracker, stop func() *object.Revision) {
	if rev.Spec.Sequence.IsZero() {
		return t, func() *object.Revision { return nil }
	}
	var cancel context.CancelFunc
	t.ctx, cancel = context.WithCancel(t.ctx)
	together := client.Mirror{Keep: func(o object.Object) bool {
		return o.Head().Kind == object.KindRevision && o.Head().Created == rev.Created
	}}
	var held *object.Revision
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel() // also after an error, since the wait could otherwise be endless
		_ = t.client.WatchUntil(t.ctx, client.WatchOptions{Kinds: []object.Kind{object.KindRevision}, Rows: true}, &together, func([]object.WatchEvent) (bool, error) {
			held = heldAmong(together.Objects, rev)
			return held != nil, nil
		})
	})
	return t, func() *object.Revision {
		cancel()
		watching.Wait()
		return held
	}
}

// heldAmong returns a revision other than rev that waits for a person or a node, unless the sequence was aborted.
func heldAmong(sequence map[object.Ref]object.Object, rev *object.Revision) (held *object.Revision) {
	for _, o := range sequence {
		switch r := o.(*object.Revision); {
		case r.Spec.Aborted != "":
			return nil
		case r.Name != rev.Name && waitsForPersonOrNode(r) && (held == nil || r.Name < held.Name):
			held = r
		}
	}
	return held
}

// unwrittenOf returns the objects whose changes a revision has not written yet.
func unwrittenOf(rev *object.Revision) map[object.Ref]bool {
	out, written := map[object.Ref]bool{}, outcome.Written(rev)
	for i := range rev.Spec.Changes {
		if c := &rev.Spec.Changes[i]; !written(c) {
			out[c.Ref] = true
		}
	}
	return out
}

// rejoin returns the result of a plan that an earlier command has committed. If its rollout has not
// ended, as after a cancelled pipeline, the result is that of the rollout.
func (job *applyJob) rejoin(t tracker, stale *object.Error, detach bool) applyResult {
	r := applyResult{Outcome: outcomeAlreadyApplied, err: stale}
	applied, revisions, err := job.committedAs(t.s, stale.Revision)
	if err != nil {
		return r // the masters' message says enough
	}
	var stacks []applyResult
	var ends []string
	for _, rev := range revisions {
		end, _, err := t.outcomeNow(rev)
		if err != nil {
			return r
		}
		if end.State == outcome.Pending || end.State == outcome.Paused {
			fmt.Fprintf(t.s.Stderr, "This plan is already committed as revision %d of %s, by %s, and its rollout has not ended.\n", rev.Spec.Number, rev.Spec.Stack, rev.Spec.Author)
			return job.follow(t, applied, detach)
		}
		stacks = append(stacks, resultOf(rev, end))
		ends = append(ends, view.AppliedBefore(rev, end))
	}
	earlier := stacks[0]
	if job.request.Plan.Several() {
		earlier = resultOfStacks(stacks)
	}
	e := *stale
	e.Hint = strings.TrimSpace(strings.Join(ends, "\n") + "\n" + stale.Hint)
	earlier.Outcome, earlier.Earlier, earlier.Changed, earlier.Applied, earlier.err = outcomeAlreadyApplied, earlier.Outcome, false, &applied, &e
	return earlier
}

// committedAs returns the revisions that the plan has become, given one of them. They were all
// created by one entry.
func (job *applyJob) committedAs(s *cli.Session, one object.Ref) (object.Applied, []*object.Revision, error) {
	p := &job.request.Plan
	known, err := client.Get[*object.Revision](s.Ctx, job.client, one)
	if err != nil {
		return object.Applied{}, nil, err
	}
	if !p.Several() {
		return appliedAs(known), []*object.Revision{known}, nil
	}
	var revisions []*object.Revision
	var all []object.Applied
	for _, stack := range p.Stacks() {
		rows, err := listHistory(s, job.client, client.ListOptions{Stack: stack, Rows: true})
		if err != nil {
			return object.Applied{}, nil, err
		}
		i := slices.IndexFunc(rows.revisions, func(r *object.Revision) bool { return r.Created == known.Created })
		if i < 0 {
			return object.Applied{}, nil, object.Errorf(object.CodeNotFound, one, "has no counterpart in the stack %s any more", stack)
		}
		revisions, all = append(revisions, rows.revisions[i]), append(all, appliedAs(rows.revisions[i]))
	}
	if p.Restore != nil {
		return object.Applied{Index: known.Created, Restored: all}, revisions, nil
	}
	first := all[0]
	first.Then = all[1:]
	return first, revisions, nil
}
