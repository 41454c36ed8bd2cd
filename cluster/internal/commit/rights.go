package commit

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/internal/environment"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// authorizeWrite refuses a write as a whole if its author lacks a right. The changeset expects the
// grants that allow it, so that it conflicts if a right is withdrawn before the commit.
func (m *Committer) authorizeWrite(_ context.Context, w *write) error {
	v, c, p, x := w.v, w.c, w.plan(), w.r.May
	if x.All() || w.Authorized || w.Result { // the lease of a work item is the right to write its result
		return nil
	}
	if w.Aborts != "" {
		return authorizeAbort(w)
	}
	missing := missingRights(x, v, c, p)
	switch {
	case p == nil:
		missing = append(missing, x.Own(c.Changes, nil)...)
	case p.Operation == nil:
		var made []object.Change
		for i := range p.Changes {
			if y := &p.Changes[i]; !y.After.IsZero() {
				made = append(made, object.Change{Op: y.Op(), Ref: y.Ref, Object: asWritten(v, y)})
			}
		}
		missing = append(missing, x.Own(made, p.Stacks())...)
	}
	missing = append(missing, environment.Authorize(v, x, p)...)
	if err := x.Refuse(missing...); err != nil {
		return err
	}
	c.Expect = append(slices.Clip(c.Expect), x.Used()...)
	return nil
}

// missingRights returns the rights that a write lacks for its objects or, if there are none, for outputs. p may be nil.
func missingRights(may *rights.View, v *state.Snapshot, c *object.Changeset, p *object.Plan) []*rights.Missing {
	missing := may.Write(requestedChanges(v, c, p))
	if len(missing) > 0 || p == nil {
		return missing
	}
	return may.WriteOutputs(p)
}

// ownKinds are the kinds that the masters themselves write in the course of a client's write.
var ownKinds = []object.Kind{object.KindTemplate, object.KindStack, object.KindRevision, object.KindEvent, object.KindToken, object.KindCertificate, object.KindOperationPlan, object.KindImageRecord}

// requestedChanges returns the changes that a client requests, and the stacks that get a revision
// from them: all changes of a plan, or those of a changeset that the masters have not added.
func requestedChanges(v *state.Snapshot, c *object.Changeset, p *object.Plan) ([]string, []object.PlannedChange) {
	if p != nil && p.Operation == nil {
		changes := slices.Clone(p.Changes)
		for i := range p.Changes {
			x := &changes[i]
			now := x.Ref
			if x.Moved() {
				now = x.From
			}
			// The current object comes from the state, not from the client, and a pod may name an
			// existing template.
			x.Before = object.Any{}
			if was, ok := v.Get(now); ok {
				x.Before.Object = withTemplate(v, c, was)
			}
			if x.After.Object != nil {
				x.After.Object = withTemplate(v, c, x.After.Object)
			}
			if x.Moved() {
				changes = append(changes, object.PlannedChange{Ref: x.From, Before: x.Before, Actions: []string{string(object.OpDelete)}})
			}
		}
		return p.Stacks(), changes
	}
	if p != nil && p.Operation.Name == object.OperationRebalance { // it moves pods of all namespaces
		node := object.Any{Object: &object.Node{Meta: object.Meta{Kind: object.KindNode}}}
		return nil, []object.PlannedChange{{Ref: object.Ref{Kind: object.KindNode, Name: "*"}, Actions: []string{string(object.OpUpdate)}, Before: node, After: node}}
	}
	out := plannedChanges(v, c)
	for i := range c.Changes {
		x := &c.Changes[i]
		info, _ := object.Info(x.Ref.Kind)
		if status := x.Op == object.OpUpdate && x.Part == object.PartStatus; info.Declared && !status || slices.Contains(ownKinds, x.Ref.Kind) && x.Op != object.OpDelete {
			continue
		}
		was, _ := v.Get(x.Ref)
		out = append(out, object.PlannedChange{Ref: x.Ref, Actions: []string{string(x.Op)}, Before: object.Any{Object: was}, After: x.Object})
	}
	return nil, out
}

// authorizeAbort refuses an abort unless its author may change all that the revision changes.
func authorizeAbort(w *write) error {
	r, _ := w.v.NewestRevision(w.Aborts) // Build has found it
	refs := make([]object.Ref, len(r.Spec.Changes))
	for i := range r.Spec.Changes {
		refs[i] = r.Spec.Changes[i].Ref
	}
	if err := w.r.MayWrite(refs...); err != nil {
		return err
	}
	missing := w.r.May.Write([]string{w.Aborts}, nil)
	var before map[string]object.Output
	if parent, ok := state.Find[*object.Revision](w.v, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(w.Aborts, r.Spec.Parent)}); ok {
		before = parent.Spec.Outputs
	}
	if len(planner.OutputChanges(before, r.Spec.Outputs)) > 0 {
		missing = append(missing, w.r.May.WriteStack(w.Aborts))
	}
	if err := w.r.May.Refuse(missing...); err != nil {
		return err
	}
	w.c.Expect = append(w.c.Expect, w.r.May.Used()...)
	return nil
}

// checkProviders refuses new and changed identity providers to temporary credentials: a client that
// defines logins could log in again.
func (m *Committer) checkProviders(_ context.Context, w *write) error {
	who := w.by.Identity
	if !who.Temporary() {
		return nil
	}
	for o := range w.effect.Written() {
		p, ok := o.(*object.IdentityProvider)
		if !ok {
			continue
		}
		if was, there := state.Find[*object.IdentityProvider](w.v, p.Ref()); !there || object.Digest(was.Spec) != object.Digest(p.Spec) {
			return who.RequirePermanent("change " + p.Ref().String())
		}
	}
	return nil
}

// asWritten returns the object of a change for the comparison with the current one. The successor of a replaced pod
// has no node yet, which is no change that the author makes: a revision takes only the template from it.
func asWritten(v *state.Snapshot, c *object.PlannedChange) object.Any {
	old, ok := state.Find[*object.Pod](v, c.Ref)
	next, isPod := c.After.Object.(*object.Pod)
	if !ok || !isPod || !c.Replaces() || next.Spec.Node != "" {
		return c.After
	}
	same := *next
	same.Spec = old.Spec
	return object.Any{Object: &same}
}
