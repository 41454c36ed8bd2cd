package admission

import (
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Change is the net effect of a write on one object.
type Change struct {
	Ref    object.Ref
	Before object.Object // as it is stored; nil if it does not exist
	After  object.Object // nil if it will not exist

	// Deleted is set if Before is deleted, even if the same write creates the object again.
	Deleted bool
	// Written is set if the write stores a specification, and not only a status.
	Written bool
	// Planned is set if a revision makes the change later. A revision stops a pod before it deletes it,
	// destroys a volume instead of deleting it, and releases a node.
	Planned bool
	// Renamed is set if Before continues to exist under another name.
	Renamed bool
	// From is the present name of an object that gets this one.
	From object.Ref
}

// Write is a changeset with the snapshot from which it was built.
type Write struct {
	// Changes has one entry for each object that the changeset writes, or that a revision which it
	// creates will write.
	Changes []*Change
	// Off names the nodes of which the caller confirms that they are off and stay off.
	Off []string

	v        *state.Snapshot
	c        *object.Changeset
	byRef    map[object.Ref]*Change
	stacks   map[string]bool // that get a new revision
	expected map[object.Expectation]bool
}

// NewWrite returns the write of a changeset. Rules add their expectations to c.
func NewWrite(v *state.Snapshot, c *object.Changeset) *Write {
	w := &Write{v: v, c: c, byRef: make(map[object.Ref]*Change, len(c.Changes)), stacks: map[string]bool{}, expected: map[object.Expectation]bool{}}
	c.Expect, c.ExpectWithin = slices.Clip(c.Expect), slices.Clip(c.ExpectWithin) // they may be shared with the request
	for i := range c.Changes {
		x := &c.Changes[i]
		w.change(x.Ref).apply(x)
		if r, ok := x.Object.Object.(*object.Revision); ok && x.Op == object.OpCreate {
			w.addRevision(r)
		}
	}
	return w
}

// change returns the entry of an object, and adds it if there is none.
func (w *Write) change(r object.Ref) *Change {
	x := w.byRef[r]
	if x == nil {
		stored, _ := w.v.Get(r)
		x = &Change{Ref: r, Before: stored, After: stored}
		w.byRef[r], w.Changes = x, append(w.Changes, x)
	}
	return x
}

// apply adds one change of a changeset, as the state will apply it.
func (x *Change) apply(c *object.Change) {
	switch {
	case c.Op == object.OpDelete:
		x.After, x.Deleted = nil, x.Before != nil
	case c.Op == object.OpUpdate && c.Part == object.PartStatus:
		if x.After != nil {
			x.After = x.After.Clone()
			object.CopyStatus(x.After, c.Object.Object)
		}
	default:
		after := c.Object.Object
		if c.Op == object.OpUpdate && x.After != nil {
			after = after.Clone()
			object.CopyStatus(after, x.After)
		}
		x.After, x.Written = after, true
	}
}

func (w *Write) addRevision(r *object.Revision) {
	w.stacks[r.Spec.Stack] = true
	for i := range r.Spec.Changes {
		c := &r.Spec.Changes[i]
		x := w.change(c.Ref)
		x.Planned, x.Renamed, x.From = true, !c.To.IsZero(), c.From
		x.After, x.Written = c.After.Object, !c.After.IsZero()
		x.Deleted = x.Before != nil && (c.Op == object.OpDelete || c.Replaces)
	}
}

// Written yields the objects whose specification the write stores.
func (w *Write) Written() iter.Seq[object.Object] {
	return func(yield func(object.Object) bool) {
		for _, x := range w.Changes {
			if x.Written && x.After != nil && !yield(x.After) {
				return
			}
		}
	}
}

// expect makes the commit conflict unless x holds.
func (w *Write) expect(x object.Expectation) {
	if !w.expected[x] {
		w.expected[x] = true
		w.c.Expect = append(w.c.Expect, x)
	}
}

// expectKind makes the commit conflict if an object of a kind is created or changed. within narrows
// that to a namespace, a node or a volume; see object.ScopedExpectation.
func (w *Write) expectKind(k object.Kind, within object.Ref) {
	x := object.ScopedExpectation{Kind: k, Within: within, Version: w.v.Index()}
	if within.IsZero() {
		w.expect(x.Unscoped())
		return
	}
	w.c.ExpectWithin = append(w.c.ExpectWithin, x)
}

// stored returns an object of the snapshot, or nil, and expects it to stay as it is.
func (w *Write) stored(r object.Ref) object.Object {
	o, ok := w.v.Get(r)
	if !ok {
		w.expect(object.Expectation{Ref: r})
		return nil
	}
	w.expect(object.Expectation{Ref: r, Version: o.Head().Version})
	return o
}

// after returns the objects of a kind as they are after the write, and expects that no other write adds
// or changes one. namespace is empty for all namespaces.
func (w *Write) after(k object.Kind, namespace string) []object.Object {
	var within object.Ref
	if namespace != "" {
		within = object.Ref{Kind: object.KindNamespace, Name: namespace}
	}
	w.expectKind(k, within)
	var out []object.Object
	for o := range w.v.List(k, state.InNamespace(namespace)) {
		if w.byRef[o.Ref()] == nil {
			out = append(out, o)
		}
	}
	for _, x := range w.Changes {
		if x.After != nil && x.Ref.Kind == k && (namespace == "" || x.Ref.Namespace == namespace) {
			out = append(out, x.After)
		}
	}
	return out
}

// eventually is after for all namespaces, with the objects that unfinished revisions have yet to write.
func (w *Write) eventually(k object.Kind) []object.Object {
	out := w.after(k, "")
	w.expectKind(object.KindRevision, object.Ref{})
	for c := range w.outstanding(k) {
		if !c.After.IsZero() {
			out = append(out, c.After.Object)
		}
	}
	return out
}

// outstanding yields the changes of a kind that unfinished revisions have yet to make. It leaves out
// the revisions that this write supersedes.
func (w *Write) outstanding(k object.Kind, where ...state.Where) iter.Seq[*object.RevisionChange] {
	return func(yield func(*object.RevisionChange) bool) {
		for r := range state.All[*object.Revision](w.v, object.KindRevision, where...) {
			if r.Status.Phase.Final() || r.Status.Phase == object.RevisionReverting || w.stacks[r.Spec.Stack] {
				continue
			}
			for _, c := range r.Unwritten() {
				if c.Ref.Kind == k && !yield(c) {
					return
				}
			}
		}
	}
}

// refuse returns an error with a hint.
func refuse(code object.Code, r object.Ref, message, hint string) error {
	return &object.Error{Code: code, Ref: r, Message: message, Hint: hint}
}
