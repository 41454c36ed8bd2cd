package stale

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/check"
	"github.com/berthdev/berth/planner/internal/effects"
	"github.com/berthdev/berth/planner/internal/forecast"
	"github.com/berthdev/berth/planner/internal/query"
	"github.com/berthdev/berth/planner/internal/words"
)

// Committed returns an error if a sealed plan has been committed before.
func Committed(v *state.Snapshot, p *object.Plan) *object.Error {
	for _, stack := range p.Stacks() {
		for rev := range state.All[*object.Revision](v, object.KindRevision, state.OfStack(stack)) {
			if rev.Spec.Plan != "" && rev.Spec.Plan == p.ID() {
				e := staleBy(rev, "was created from this plan, which %s applied at %s; it is %s", rev.Spec.Author, stamp(rev.Spec.Time), rev.Status.Phase)
				e.Reason, e.Hint = object.StaleApplied, "A plan can be applied only once. Plan again, or see its result: berth history --stack "+stack
				return e
			}
		}
	}
	return nil
}

// Check returns an error if a plan would now have other effects than it shows, although all objects
// that it expects are unchanged. Those expectations cover what the plan saw. This covers what it
// assumed to be absent, by looking for what is newer than the plan. Changes that are independent of
// the plan do not make it stale.
//
// reads reports whether the error may name an object.
func Check(v *state.Snapshot, p *object.Plan, reads func(object.Ref) bool) *object.Error {
	s := staleness{v: v, p: p, reads: reads}
	if e := awaitedRevision(v, p); e != nil || v.Index() == p.Index {
		return e
	}
	if p.Operation != nil {
		return s.ofMoves()
	}
	if e := s.ofInstances(); e != nil {
		return e
	}
	for _, part := range p.Parts() {
		if e := s.ofStack(part); e != nil {
			return e
		}
	}
	for _, find := range []func() *object.Error{s.ofRestarts, s.ofReferences, s.ofVolumes, s.ofConflicts} {
		if e := find(); e != nil {
			return e
		}
	}
	return nil
}

// Overlaps returns an error if a revision that is newer than a plan is still being rolled out. The plan
// can take it over, but the two are then reverted together if either fails.
func Overlaps(v *state.Snapshot, p *object.Plan) *object.Error {
	for _, stack := range p.Stacks() {
		if rev, ok := v.NewestRevision(stack); ok && rev.Created > p.Index && !rev.Status.Phase.Final() {
			return unfinished(rev, "was applied by %s at %s, after the plan was made, and has not ended", rev.Spec.Author, stamp(rev.Spec.Time))
		}
	}
	return nil
}

// staleness compares a plan with a later state.
type staleness struct {
	v     *state.Snapshot
	p     *object.Plan
	reads func(object.Ref) bool
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// staleError returns the error that a plan has to be made again.
func staleError(format string, args ...any) *object.Error {
	return &object.Error{Code: object.CodeStale, Message: fmt.Sprintf(format, args...), Hint: "Plan again."}
}

// staleBy returns the error that a newer revision makes a plan stale.
func staleBy(rev *object.Revision, format string, args ...any) *object.Error {
	e := staleError(format, args...)
	e.Ref, e.Revision = rev.Ref(), rev.Ref()
	e.By, e.At = rev.Spec.Author, rev.Spec.Time
	return e
}

// unfinished returns the error that a plan has to wait until a revision has written its waves.
func unfinished(rev *object.Revision, format string, args ...any) *object.Error {
	e := staleBy(rev, format, args...)
	e.Reason, e.Hint = object.StaleUnfinished, fmt.Sprintf("Wait for it with berth rollout status --stack %s, and apply this plan again.", rev.Spec.Stack)
	return e
}

// ifNewer returns an error if an object was created or changed after the plan was made. consequence
// says what the plan would do to it.
func (s staleness) ifNewer(r object.Ref, consequence string) *object.Error {
	o, ok := s.v.Get(r)
	if !ok || o.Head().Version <= s.p.Index {
		return nil
	}
	how := "changed"
	if o.Head().Created > s.p.Index {
		how = "created"
	}
	e := staleError("was %s since the plan was made at %s, and %s", how, stamp(s.p.Time), consequence)
	if s.reads(r) {
		e.Ref, e.At = r, o.Head().ChangedAt
	} else {
		e.Message = "an object that you may not read " + e.Message
	}
	return e
}

// ofStack compares the plan of one stack with the revisions that the stack has had since.
func (s staleness) ofStack(part *object.Plan) *object.Error {
	rev, ok := s.v.NewestRevision(part.Stack)
	if !ok || rev.Created <= s.p.Index {
		return nil
	}
	since := fmt.Sprintf("was applied by %s at %s, after the plan was made", rev.Spec.Author, stamp(rev.Spec.Time))
	if part.Cause == "rollback" || part.Cause == object.CauseRestore {
		return staleBy(rev, "%s, and the %s would not take it back", since, part.Cause)
	}
	if left := len(rev.Unwritten()); left > 0 && !rev.Status.Phase.Final() {
		e := unfinished(rev, "%s, and has %s left that this plan would drop", since, words.Counted(left, "change"))
		e.Hint += " To replace it instead, make a new plan."
		return e
	}
	if controller.WaitsForPersonOrNode(s.v, rev) { // this plan would decide about it, and be reverted with it
		e := unfinished(rev, "%s, and waits for a person or a node: %s", since, cmp.Or(rev.Status.Reason, "see berth why revision/"+rev.Name))
		e.Hint += " To replace it instead, make a new plan."
		return e
	}
	if name, differs := s.changedOutput(part); differs {
		return staleBy(rev, "%s, and the output %q is no longer as the plan shows it", since, name)
	}
	if part.Cause == "destroy" {
		return s.ofDestroy(part, rev)
	}
	return nil
}

// changedOutput returns an output that the plan changes and that has been changed to a third value since.
func (s staleness) changedOutput(part *object.Plan) (string, bool) {
	stack, _ := state.Find[*object.Stack](s.v, object.Ref{Kind: object.KindStack, Name: part.Stack})
	for _, name := range slices.Sorted(maps.Keys(part.OutputChanges)) {
		c := part.OutputChanges[name]
		now, exists := stack.Spec.Outputs[name]
		is := func(absent string, value any) bool {
			return exists != slices.Contains(c.Actions, absent) && (c.Sensitive || query.SameJSON(now.Value, value))
		}
		if !is(object.ActionCreate, c.Before) && !is(object.ActionDelete, c.After) {
			return name, true
		}
	}
	return "", false
}

// ofDestroy finds newer objects and outputs that a destroy of a whole stack would leave. One that leaves
// older objects has targets.
func (s staleness) ofDestroy(part *object.Plan, newest *object.Revision) *object.Error {
	left := query.Declared(s.v, part.Stack)
	for i := range part.Changes {
		delete(left, part.Changes[i].Ref)
	}
	var first *object.Error
	for _, r := range slices.SortedFunc(maps.Keys(left), object.Ref.Compare) {
		e := s.ifNewer(r, "the destroy would leave it")
		if e == nil {
			return nil
		}
		first = cmp.Or(first, e)
	}
	for _, name := range slices.Sorted(maps.Keys(newest.Spec.Outputs)) {
		_, deleted := part.OutputChanges[name]
		if _, kept := part.Outputs[name]; first == nil && !deleted && !kept {
			first = staleBy(newest, "is newer than the plan, and the destroy would leave its output %q", name)
		}
	}
	return first
}

func (s staleness) ofRestarts() *object.Error {
	for _, x := range query.Restarts(s.v, s.p) {
		if e := s.ifNewer(x.Workload, "the plan would restart its pods"); e != nil {
			return e
		}
	}
	return nil
}

func (s staleness) ofReferences() *object.Error {
	for _, x := range effects.BrokenReferences(s.v, s.p) {
		if e := s.ifNewer(x.From, fmt.Sprintf("it uses %s, which %s", x.To.Address(), x.Detail)); e != nil {
			return e
		}
	}
	return nil
}

// ofInstances finds newer instances that a new version of their resource type would miss. A revision
// has what the type made when it was planned.
func (s staleness) ofInstances() *object.Error {
	for i := range s.p.Changes {
		c := &s.p.Changes[i]
		if !query.ChangesType(c) {
			continue
		}
		for in := range s.v.List(object.InstanceKind(c.Ref.Name)) {
			if e := s.ifNewer(in.Ref(), "the plan changes its resource type without it"); e != nil && (in.Head().Created > s.p.Index || in.Head().ChangedBy == "controller/revision") {
				return e
			}
		}
	}
	return nil
}

// ofConflicts repeats the checks against the whole cluster, which the plan has passed once.
func (s staleness) ofConflicts() *object.Error {
	found := slices.DeleteFunc(check.Conflicts(s.v, s.p), func(d object.Diagnostic) bool { return d.Severity != object.SeverityError })
	if len(found) == 0 {
		return nil
	}
	return &object.Error{Code: object.CodeStale, Hint: "Plan again.", Diagnostics: found,
		Message: fmt.Sprintf("the plan conflicts with what has changed since it was made at %s", stamp(s.p.Time))}
}

// ofMoves finds planned moves whose targets have changed.
func (s staleness) ofMoves() *object.Error {
	if moves := s.p.Operation.Moves; len(moves) > 0 {
		if why := forecast.UnfitMove(s.v, moves); why != "" {
			return staleError("%s", why)
		}
	}
	return nil
}
