package edit

import (
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/revocation"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

// Editor adds the writes of clients to changesets. The time of a write is that of its changeset.
type Editor struct {
	Keys   *seal.Keyring // encrypts sensitive values
	Types  plan.Types    // evaluates resource types; nil if there are none
	Each   object.Each
	Format int // that every master knows
}

// Create adds a new object.
func (ed Editor) Create(r caller.Reader, c *object.Changeset, o object.Object) error {
	v := r.State
	if was, ok := v.Get(o.Ref()); ok && !r.May.Reads(was) {
		return caller.NameTaken(o.Ref())
	} else if ok {
		m := was.Head()
		return &object.Error{Code: object.CodeExists, Ref: o.Ref(), Message: "exists already", Hint: "PUT replaces it.", By: m.ChangedBy, At: m.ChangedAt}
	}
	return ed.put(v, c, nil, o)
}

// Replace adds an object, whether it exists or not. If it has a version, that must be the current one.
func (ed Editor) Replace(r caller.Reader, c *object.Changeset, o object.Object) error {
	v, seen := r.State, o.Head().Version
	was, ok := v.Get(o.Ref())
	switch {
	case !ok && seen != 0:
		return object.Errorf(object.CodeConflict, o.Ref(), "was deleted in the meantime")
	case !ok:
		return ed.put(v, c, nil, o)
	case !r.May.Reads(was):
		return caller.NameTaken(o.Ref())
	case seen != 0 && was.Head().Version != seen:
		return changedSince(was, seen)
	}
	object.Keep(o, v.WithTemplate(was), object.PartSpec, r.Who.Format)
	c.Reason = object.Way(was, o)
	return ed.put(v, c, was, o)
}

// Delete adds the deletion of an object, if it has the version or that is 0. A pod is stopped first, and a
// volume is only marked as destroyed.
func (ed Editor) Delete(r caller.Reader, c *object.Changeset, ref object.Ref, version uint64) error {
	v := r.State
	was, ok := v.Get(ref)
	if !ok || !r.May.Reads(was) {
		return r.NotFound(ref)
	}
	if version != 0 && was.Head().Version != version {
		return changedSince(was, version)
	}
	if p, ok := was.(*object.Pod); ok && (p.Occupies() || mayUseVolumes(p)) {
		c.Update(p, p.Stopped(object.StopRequested))
		return nil
	}
	if x, ok := was.(*object.PersistentVolume); ok {
		return destroyVolume(v, c, x)
	}
	return ed.addDelete(v, c, was, nil)
}

// mayUseVolumes reports whether a pod has persistent volumes and may still run. Moves, backups and restores wait for
// its end, which only its row shows, even if the volumes are shared.
func mayUseVolumes(p *object.Pod) bool {
	return p.Spec.Node != "" && !p.Terminal() && len(p.Spec.Volumes) > 0
}

// changedSince returns the error for an object that no longer has the version which a client saw.
func changedSince(o object.Object, seen uint64) error {
	m := o.Head()
	e := object.Errorf(object.CodeConflict, o.Ref(), "was changed by %s in the meantime (version %d, not %d)", m.ChangedBy, m.Version, seen)
	e.By, e.At, e.Hint = m.ChangedBy, m.ChangedAt, "Read it again and repeat the change."
	return e
}

// put adds an object of an object route to a changeset. was is the current object, nil for a create.
// Writers of single objects cannot set owner, stack, address and status.
func (ed Editor) put(v *state.Snapshot, c *object.Changeset, was, o object.Object) error {
	o = o.Clone()
	m := o.Head()
	if was == nil {
		if !m.Owner.IsZero() || m.Stack != "" {
			return &object.Error{Code: object.CodeInvalid, Ref: o.Ref(), Message: "meta.owner and meta.stack are set by Berth", Hint: "Leave them out."}
		}
		m.Address = ""
		return ed.addWrite(v, c, object.Change{Op: object.OpCreate, Ref: o.Ref(), Object: object.Any{Object: o}})
	}
	old := was.Head()
	m.Owner, m.Stack, m.Address = old.Owner, old.Stack, old.Address
	object.CopyStatus(o, was)
	return ed.addWrite(v, c, object.Change{Op: object.OpUpdate, Ref: o.Ref(), Part: object.PartSpec, Prior: old.Version, Created: old.Created, Object: object.Any{Object: o}})
}

// addWrite adds a client's create, or update of a specification, to a changeset in the form that the
// state stores: sensitive values encrypted, the template of a pod separate, an instance with what it makes.
func (ed Editor) addWrite(v *state.Snapshot, c *object.Changeset, x object.Change) error {
	was, there := v.Get(x.Ref)
	o := x.Object.Clone()
	o.Head().Instance = object.Ref{}
	if there {
		o.Head().Instance = was.Head().Instance
		o = object.KeepPins(o, v.WithTemplate(was))
	}
	if err := Validate(o); err != nil {
		return err
	}
	if in, ok := o.(*object.Instance); ok {
		old, _ := was.(*object.Instance)
		return ed.changeInstance(v, c, old, withControlled(in, old))
	}
	o, err := ed.completeVolume(v, was, o, c.Time)
	if err != nil {
		return err
	}
	if x.Object.Object, err = ed.storedForm(v, c, o); err != nil {
		return err
	}
	c.Changes = append(c.Changes, x)
	return nil
}

// addDelete adds the deletion of an object to a changeset, with what goes with it. deleted has the
// objects that the client deletes itself.
func (ed Editor) addDelete(v *state.Snapshot, c *object.Changeset, was object.Object, deleted map[object.Ref]bool) error {
	switch x := was.(type) {
	case *object.Instance:
		return ed.changeInstance(v, c, x, nil)
	case *object.Node:
		deleteNodeVolumes(v, c, x.Ref(), deleted)
	}
	c.Delete(was)
	recordDeletion(v, c, was)
	return revocation.Dependents(v, c, was.Ref(), ed.Format)
}

// storedForm converts an object to the form that the state stores.
func (ed Editor) storedForm(v *state.Snapshot, c *object.Changeset, o object.Object) (object.Object, error) {
	switch x := o.(type) {
	case object.Confidential:
		was, _ := state.Find[object.Confidential](v, x.Ref())
		return ed.encryptValues(x, was)
	case *object.Pod:
		if x.Spec.Pod == nil {
			return o, nil
		}
		n := *x
		n.Spec.Template = object.Digest(*x.Spec.Pod)
		n.Spec.CPU, n.Spec.Memory = x.Spec.Pod.Asks()
		t := &object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: x.Namespace, Name: n.Spec.Template}, Spec: *x.Spec.Pod}
		if _, ok := v.Get(t.Ref()); !ok {
			c.Create(t)
		}
		n.Spec.Pod = nil
		return &n, nil
	}
	return o, nil
}

// encryptValues returns an object with its plain values encrypted. Values that it has only by digest
// are taken from the stored object, which may be nil.
func (ed Editor) encryptValues(x, was object.Confidential) (object.Object, error) {
	var failed error
	sealed := x.ReplaceSensitive(func(k string, given object.Sensitive) object.Sensitive {
		if failed != nil {
			return object.Sensitive{}
		}
		plain, ok := given.Reveal()
		if !ok && given.Encrypted != "" {
			given, failed = ed.Keys.SealEncrypted(x, k)
			return given
		}
		if ok {
			given, failed = ed.Keys.Seal(x.Ref(), k, plain)
			return given
		}
		if was != nil {
			if have, ok := was.SensitiveValue(k); ok && given.Digest == have.Digest {
				return have
			}
		}
		e := object.Errorf(object.CodeInvalid, x.Ref(), "the value of key %q is not given in plain, and the current one has no value with this digest", k)
		e.Hint = `Write it as text: "data": {"` + k + `": "…"}.`
		failed = e
		return object.Sensitive{}
	})
	if failed != nil {
		return nil, failed
	}
	return sealed, nil
}

// Validate validates an object that a client wrote.
func Validate(o object.Object) error {
	if p, ok := o.(*object.Pod); ok && p.Spec.Pod == nil && p.Spec.Template != "" {
		return nil // a row: its template has been checked
	}
	if diags := object.Validate(o); diags.HasErrors() {
		return brief.Invalid(o.Ref(), diags)
	}
	return object.CheckPins(o)
}

// recordDeletion records with its stack that a declared object is deleted outside of it.
func recordDeletion(v *state.Snapshot, c *object.Changeset, gone object.Object) {
	m := gone.Head()
	if m.Stack == "" || !m.Owner.IsZero() {
		return
	}
	stack, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: m.Stack})
	if !ok {
		return
	}
	for i := range c.Changes { // for an earlier deletion in the same changeset
		if x, ok := c.Changes[i].Object.Object.(*object.Stack); ok && x.Name == stack.Name {
			c.Changes[i].Object.Object = x.Remember(gone, c.Author, c.Reason, c.Time)
			return
		}
	}
	c.Update(stack, stack.Remember(gone, c.Author, c.Reason, c.Time))
}
