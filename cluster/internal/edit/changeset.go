package edit

import (
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/compat"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Changeset adds the changes and expectations of a client's changeset.
func (ed Editor) Changeset(r caller.Reader, c *object.Changeset, given *object.Changeset) error {
	c.Expect, c.ExpectWithin = append(c.Expect, given.Expect...), append(c.ExpectWithin, given.ExpectWithin...)
	deleted := map[object.Ref]bool{}
	for _, x := range given.Changes {
		deleted[x.Ref] = deleted[x.Ref] || x.Op == object.OpDelete
	}
	for _, x := range given.Changes {
		if err := ed.addChange(r, c, x, deleted); err != nil {
			return err
		}
	}
	return nil
}

// addChange adds one change of a client's changeset to the changeset that the masters write.
func (ed Editor) addChange(r caller.Reader, c *object.Changeset, x object.Change, deleted map[object.Ref]bool) error {
	if err := compat.CheckKind(x.Ref.Kind, r.Who.Format); err != nil {
		return err
	}
	was, there := r.State.Get(x.Ref)
	if there && !r.May.Reads(was) {
		return caller.NameTaken(x.Ref)
	}
	if err := checkChange(x); err != nil {
		return err
	}
	if x.Op == object.OpDelete || x.Ref.Kind.Type() != "" { // the masters make their own changes of these
		if err := checkPrior(x, was); err != nil {
			return err
		}
	}
	if x.Op == object.OpDelete {
		return ed.addDelete(r.State, c, was, deleted)
	}
	if there && x.Op == object.OpUpdate {
		x.Object.Object = x.Object.Clone() // the request is used again after a conflict
		object.Keep(x.Object.Object, r.State.WithTemplate(was), x.Part, r.Who.Format)
	}
	if x.Op == object.OpUpdate && x.Part == object.PartStatus {
		c.Changes = append(c.Changes, x)
		return nil
	}
	return ed.addWrite(r.State, c, x)
}

// checkChange refuses a change that is malformed, or that is of a kind for which the changeset is the wrong
// route.
func checkChange(x object.Change) error {
	switch x.Ref.Kind {
	case object.KindToken:
		if x.Op != object.OpDelete {
			return object.Errorf(object.CodeForbidden, x.Ref, "tokens are made by POST /v1/tokens")
		}
	case object.KindRevision, object.KindStack, object.KindTemplate, object.KindContent, object.KindCertificate, object.KindUptime, object.KindOperationPlan, object.KindACMECertificate, object.KindHostRecord, object.KindImageRecord, object.KindImagePull:
		e := object.Errorf(object.CodeForbidden, x.Ref, "a %s is written by the masters only", x.Ref.Kind)
		e.Hint = "Plan and apply (POST /v1/plan, POST /v1/apply), or write the object that it is made of."
		if x.Ref.Kind == object.KindCertificate {
			e.Hint = "DELETE /v1/certificates/{name} revokes one: berth cert revoke"
		}
		return e
	}
	switch {
	case x.Part == object.PartSealed:
		return object.Errorf(object.CodeForbidden, x.Ref, "the part %q is written by the masters only", x.Part)
	case x.Adopted != 0:
		return object.Errorf(object.CodeForbidden, x.Ref, "only the masters can set adopted")
	case x.Op == object.OpDelete:
	case x.Op != object.OpCreate && x.Op != object.OpUpdate:
		return object.Errorf(object.CodeInvalid, x.Ref, "there is no operation %q", brief.Quote(string(x.Op)))
	case x.Object.IsZero():
		return object.Errorf(object.CodeInvalid, x.Ref, "the change has no object")
	case x.Object.Ref() != x.Ref:
		return object.Errorf(object.CodeInvalid, x.Ref, "the change carries another object")
	case x.Op == object.OpUpdate && x.Part == object.PartStatus && x.Ref.Kind.Type() != "":
		e := object.Errorf(object.CodeForbidden, x.Ref, "the status of an instance is written by the masters only")
		e.Hint = "The controller of its type reports with PUT /v1/work/{id}."
		return e
	}
	return nil
}

// checkPrior returns an error unless the stored object, which may be nil, is the one that the author of a
// change saw.
func checkPrior(x object.Change, was object.Object) error {
	if was == nil {
		if x.Op == object.OpCreate {
			return nil
		}
		return object.Errorf(object.CodeNotFound, x.Ref, "does not exist")
	}
	m := was.Head()
	if m.Version == x.Prior && (x.Created == 0 || x.Created == m.Created) {
		return nil
	}
	return changedSince(was, x.Prior)
}

// Operation returns what a plan's operation writes in the current state.
func Operation(v *state.Snapshot, p *object.Plan) (object.Changeset, error) {
	c, err := p.Operation.Changeset(v.Get, p.Time)
	if err != nil {
		return c, err
	}
	for _, x := range c.Changes {
		if o := x.Object.Object; o != nil && o.Ref().Kind.Owns() != "" {
			if err := Validate(o); err != nil {
				return c, err
			}
		}
	}
	return c, nil
}
