package commit

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/builds"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/environment"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// checkCurrent refuses a plan whose effects would now differ from those that it shows. It adds
// to c the expectations under which that holds until the commit; c has no changes yet.
func checkCurrent(v *state.Snapshot, may *rights.View, req *object.ApplyRequest, c *object.Changeset) error {
	p := &req.Plan
	var changed error
	for _, x := range p.Expect {
		if changed = CheckExpected(v, may, p, x, "the plan was made at "+p.Time.UTC().Format(time.RFC3339)); changed != nil {
			break
		}
	}
	if e := planner.Committed(v, p); e != nil {
		if first := new(object.Error); errors.As(changed, &first) && first.Code == object.CodeStale {
			first.Reason, first.Revision, first.Hint = e.Reason, e.Revision, e.Hint // it names the object, as releases do
			return first
		}
		return e
	}
	if changed != nil {
		return changed
	}
	if err := environment.Stale(v, p); err != nil {
		return err
	}
	if err := checkOrigin(v, p); err != nil {
		return err
	}
	if err := checkClaims(v, may, p, c); err != nil {
		return err
	}
	if err := checkHiddenOutputs(v, may, p); err != nil {
		return err
	}
	if err := builds.CheckCommit(v, p, c); err != nil {
		return err
	}
	e := planner.Stale(v, p, may.ReadsObject)
	if e == nil && req.Alone {
		e = planner.Overlaps(v, p)
	}
	if e == nil {
		return nil
	}
	if e.Diagnostics = may.Diagnostics(e.Diagnostics); !may.ReadsObject(e.Ref) {
		e = &object.Error{Code: object.CodeStale, Message: "a revision that you may not read has changed what the plan would do", Hint: "Plan again when it has ended."}
	}
	return e
}

// CheckExpected returns an error if an object has changed since a plan saw it. since says when that was.
func CheckExpected(v *state.Snapshot, may *rights.View, p *object.Plan, x object.Expectation, since string) error {
	o, ok := v.Get(x.Ref)
	e := object.Errorf(object.CodeStale, x.Ref, "")
	e.Hint = "Plan again."
	switch {
	case !ok && x.Version == 0, ok && o.Head().Version == x.Version:
		return nil
	case ok && !may.Reads(o):
		return caller.NameTaken(x.Ref)
	case !ok:
		e.Message = "was deleted since " + since
		if d := deletionOf(v, p, x.Ref); d != nil {
			e.By, e.At = d.By, d.At
			e.Message = fmt.Sprintf("was deleted by %s at %s, since %s", d.By, d.At.UTC().Format(time.RFC3339), since)
		}
	default:
		m := o.Head()
		e.By, e.At = changedBy(v, o), m.ChangedAt
		what := "was changed"
		if x.Version == 0 {
			what = "was created"
		}
		e.Message = fmt.Sprintf("%s by %s at %s, since %s", what, e.By, m.ChangedAt.UTC().Format(time.RFC3339), since)
		if m.ChangedWhy != "" {
			e.Message += " (" + m.ChangedWhy + ")"
		}
		if x.Version != 0 {
			e.Fields = changedFields(v, p, x, o)
			e.Message += describeFields(e.Fields)
		}
	}
	return e
}

// changedBy returns who changed an object last: for changes of a revision, its author.
func changedBy(v *state.Snapshot, o object.Object) string {
	if rev := writerOf(v, o); rev != nil && rev.Spec.Author != "" {
		return rev.Spec.Author
	}
	return o.Head().ChangedBy
}

// checkOrigin refuses a plan whose stack has been applied from another directory of the same name
// since the plan was made. A new plan finds out whether it is the same configuration.
func checkOrigin(v *state.Snapshot, p *object.Plan) error {
	if !planner.TakenSince(v, p) {
		return nil
	}
	e := object.Errorf(object.CodeStale, object.Ref{Kind: object.KindStack, Name: p.Stack}, "was applied from another directory or for another namespace since the plan was made")
	e.Hint = `Plan again. If two configurations share the name of their directories, give each a stack of its own: berth { stack = "NAME" }.`
	return e
}

// checkHiddenOutputs refuses a plan that destroys a stack or has not found one of its outputs, if that stack has changed
// and the caller may not see its outputs. The answer is the same whether the output exists now or not.
func checkHiddenOutputs(v *state.Snapshot, may *rights.View, p *object.Plan) error {
	stacks := make([]string, len(p.MissingOutputs))
	for i, m := range p.MissingOutputs {
		stacks[i] = m.Stack
	}
	if p.Cause == "destroy" { // the error about newer outputs would name them
		stacks = append(stacks, p.Stacks()...)
	}
	for _, stack := range stacks {
		if s, ok := v.Get(object.Ref{Kind: object.KindStack, Name: stack}); ok && s.Head().Version > p.Index && !may.ReadsOutputs(s) {
			return &object.Error{Code: object.CodeStale, Hint: "Plan again.",
				Message: fmt.Sprintf("the plan depends on outputs of the stack %s that you may not read, and that stack has changed since the plan was made", stack)}
		}
	}
	return nil
}

// checkClaims refuses a plan if another service has taken an address or a node port of its services
// since it was made: configurations may contain them. It has the changeset conflict if a service
// changes before it is committed.
func checkClaims(v *state.Snapshot, may *rights.View, p *object.Plan, c *object.Changeset) error {
	claimed := false
	for i := range p.Changes {
		x := &p.Changes[i]
		s, ok := x.After.Object.(*object.Service)
		if !ok {
			continue
		}
		for _, claim := range s.Spec.Claims() {
			claimed = true
			for o := range v.ServicesClaiming(claim) {
				if r := o.Ref(); r == x.Ref || r == x.From || planChanges(p, r) {
					continue
				}
				e := object.Errorf(object.CodeStale, x.Ref, "was to get %s, which %s has taken since the plan was made at %s", claim, o.Ref(), p.Time.UTC().Format(time.RFC3339))
				if e.Hint = "Plan again."; may.Reads(o) {
					e.By, e.At = o.ChangedBy, o.ChangedAt
				}
				return e
			}
		}
	}
	if claimed {
		c.Expect = append(slices.Clip(c.Expect), object.Expectation{Ref: object.Ref{Kind: object.KindService}, Version: v.Index()})
	}
	return nil
}

// planChanges reports whether a plan changes an object: the check of the plan has compared those.
func planChanges(p *object.Plan, r object.Ref) bool {
	return slices.ContainsFunc(p.Changes, func(x object.PlannedChange) bool { return x.Ref == r || x.From == r })
}

// deletionOf returns the record of an object's deletion outside one of a plan's stacks; nil if
// there is none.
func deletionOf(v *state.Snapshot, p *object.Plan, r object.Ref) *object.Drift {
	for _, stack := range p.Stacks() {
		if d := findDeletion(v, stack, r); d != nil {
			return d
		}
	}
	return nil
}

// findDeletion returns the record of an object's deletion outside its stack; nil if there is none.
func findDeletion(v *state.Snapshot, stack string, r object.Ref) *object.Drift {
	s, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: stack})
	if !ok {
		return nil
	}
	for i := range s.Spec.Deleted {
		if s.Spec.Deleted[i].Ref == r {
			return &s.Spec.Deleted[i]
		}
	}
	return nil
}

// changedFields returns the fields in which an object differs from what a plan expects: by the plan
// itself and the object's edits, else by the revision that wrote the object.
func changedFields(v *state.Snapshot, p *object.Plan, x object.Expectation, o object.Object) []object.FieldDiff {
	var out []object.FieldDiff
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Ref == x.Ref && !c.Before.IsZero() && hasDigests(c.Before.Object) {
			out = object.Compare(c.Before.Object, v.WithTemplate(o)).Fields()
		}
	}
	for _, e := range o.Head().Edits {
		if e.Index > x.Version && !slices.ContainsFunc(out, func(f object.FieldDiff) bool { return f.Path == e.Path }) {
			out = append(out, object.FieldDiff{Path: e.Path, Op: object.OpUpdate, Before: editValue(e.Before), After: editValue(e.After), Sensitive: e.Sensitive})
		}
	}
	if len(out) > 0 {
		return out
	}
	if rev := writerOf(v, o); rev != nil {
		for _, c := range rev.Spec.Changes {
			if c.Ref == x.Ref && !c.Before.IsZero() && !c.After.IsZero() {
				return object.Compare(c.Before.Object, c.After.Object).Fields()
			}
		}
	}
	return nil
}

// hasDigests reports whether a side of a plan can be compared: secrets in plans of planners have no
// digests.
func hasDigests(o object.Object) bool {
	s, ok := o.(object.Confidential)
	if !ok {
		return true
	}
	for _, v := range s.SensitiveValues() {
		if v.Digest == "" {
			return false
		}
	}
	return true
}

// editValue returns the value of an Edit, which may have been cut.
func editValue(s string) any {
	if s == "" {
		return nil
	}
	var v any
	if json.Unmarshal([]byte(s), &v) != nil {
		return s
	}
	return v
}

// describeFields returns the first of some fields: ": replicas 4 -> 6, paused".
func describeFields(fields []object.FieldDiff) string {
	const most = 3
	var out []string
	for i, f := range fields {
		if i == most {
			out = append(out, fmt.Sprintf("and %d more", len(fields)-most))
			break
		}
		s := f.Path
		b, errB := json.Marshal(f.Before)
		a, errA := json.Marshal(f.After)
		if !f.Sensitive && errA == nil && errB == nil && len(a)+len(b) <= 120 {
			s += " " + string(b) + " -> " + string(a)
		}
		out = append(out, s)
	}
	if len(out) == 0 {
		return ""
	}
	return ": " + strings.Join(out, ", ")
}

// writerOf returns the revision that wrote an object last; nil if none did.
func writerOf(v *state.Snapshot, o object.Object) *object.Revision {
	m := o.Head()
	if m.ChangedBy != object.RevisionAuthor {
		return nil
	}
	var last *object.Revision
	for rev := range state.All[*object.Revision](v, object.KindRevision, state.OfStack(m.Stack)) {
		if (last == nil || rev.Spec.Number > last.Spec.Number) && slices.ContainsFunc(rev.Spec.Changes, func(c object.RevisionChange) bool { return c.Ref == o.Ref() }) {
			last = rev
		}
	}
	return last
}
