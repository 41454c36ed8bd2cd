package compat

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Client is a client of some release.
type Client struct {
	Format  int    // the newest format that it knows
	Masters string // the version of the masters, for hints
}

// CheckKind returns an error if a client does not know a kind: to it, the kind does not exist yet.
// The hint is for people who use curl.
func CheckKind(k object.Kind, format int) error {
	since := k.Since()
	if since <= format {
		return nil
	}
	e := object.Errorf(object.CodeNotFound, object.Ref{}, "there is no kind %s in format %d", k, format)
	e.Hint = "It came with format " + strconv.Itoa(since) + ". A client that knows it sends the header " + object.FormatHeader + ": " + strconv.Itoa(object.Format) + "."
	return e
}

// CheckStack returns an error if a client would plan a stack with objects or fields that it
// does not know: it would remove them.
func (who Client) CheckStack(v *state.Snapshot, stack string) error {
	if who.Format >= object.Format {
		return nil
	}
	for o := range v.Declared(state.OfStack(stack)) { // not old replica sets, which keep fields that their deployment has no more
		if err := who.checkFormat(o, o); err != nil {
			return err
		}
	}
	return nil
}

// checkFormat returns an error if a client does not know all fields of a value, which is o or a
// part of it.
func (who Client) checkFormat(o object.Object, value any) error {
	need := object.Needs(value)
	if need.Format <= who.Format {
		return nil
	}
	e := object.Errorf(object.CodeInvalid, o.Ref(), "has %s, which is new in format %d, and this client knows format %d", need.What, need.Format, who.Format)
	e.Hint = "This takes a newer berth: install that of the masters, " + who.Masters + "."
	return e
}

// checkPlanFormat returns an error if a client does not know all fields of the stacks that a plan
// changes, of the objects that it takes over, or of the revision that it goes back to.
func (who Client) checkPlanFormat(v *state.Snapshot, p *object.Plan) error {
	if who.Format >= object.Format {
		return nil
	}
	for _, stack := range p.Stacks() {
		if err := who.CheckStack(v, stack); err != nil {
			return err
		}
		if p.Target > 0 {
			if err := who.checkFormerFormat(v, stack, p.Target); err != nil {
				return err
			}
		}
	}
	for i := range p.Changes {
		if c := &p.Changes[i]; c.DeletedBy != "" {
			return &object.Error{Code: object.CodeInvalid, Ref: c.Ref, Message: "passes its data to another stack, which this client cannot plan", Hint: "Use a berth of the masters' version."}
		}
		for _, r := range []object.Ref{p.Changes[i].Ref, p.Changes[i].From} {
			if o, ok := v.Get(r); ok {
				if err := who.checkFormat(o, o); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkFormerFormat returns an error if a client does not know all fields that a stack's objects
// had at a revision, according to their content before later changes.
func (who Client) checkFormerFormat(v *state.Snapshot, stack string, number int) error {
	since := slices.SortedFunc(state.All[*object.Revision](v, object.KindRevision, state.OfStack(stack)), func(a, b *object.Revision) int {
		return cmp.Compare(a.Spec.Number, b.Spec.Number)
	})
	changed := map[object.Ref]bool{}
	for _, r := range since {
		if r.Spec.Number <= number {
			continue
		}
		for _, c := range r.Spec.Changes {
			if o := c.Before.Object; o != nil && !changed[c.Ref] {
				if err := who.checkFormat(o, o); err != nil {
					return err
				}
			}
			changed[c.Ref] = true
		}
	}
	return nil
}

// CheckPlan returns an error if this client, the masters or the nodes do not know all of a plan.
// knows returns an error for what some master does not know.
func (who Client) CheckPlan(v *state.Snapshot, p *object.Plan, knows func(object.Ref, any) error) error {
	if err := who.checkPlanFormat(v, p); err != nil {
		return err
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		if c.After.IsZero() {
			continue
		}
		if err := knows(c.Ref, c.After); err != nil {
			return err
		}
		if err := CheckNodes(v, c.After.Object); err != nil {
			return err
		}
	}
	return nil
}
