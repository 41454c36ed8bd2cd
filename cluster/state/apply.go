package state

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Event is a change of one object by Apply. Before is nil for a create, After is nil for a delete.
type Event struct {
	Index  uint64
	Op     object.Op
	Part   object.Part
	Ref    object.Ref
	Before object.Object
	After  object.Object
}

// Apply applies one changeset as a whole, or refuses it as a whole: the error is an *object.Error
// with CodeConflict (a Prior, Created or Expectation does not hold), CodeExists, CodeNotFound or
// CodeInvalid, and nothing has changed but Index. It is deterministic: the same store, index and
// changeset give the same state on every master. Several calls may have the same index (group
// commit).
func (s *Store) Apply(index uint64, c object.Changeset) ([]Event, error) {
	events, err := s.ApplyBatch(index, []object.Changeset{c})
	return events, err[0]
}

// ApplyBatch applies several independent changesets of one Raft entry and publishes their result
// once. The errors are in the order of the changesets.
func (s *Store) ApplyBatch(index uint64, batch []object.Changeset) ([]Event, []error) {
	return s.applyBatch(index, batch, false)
}

// ApplyOwned is ApplyBatch that takes ownership of the objects in the changesets and does not copy
// them. The caller must not use the batch again, also after an error.
func (s *Store) ApplyOwned(index uint64, batch []object.Changeset) ([]Event, []error) {
	return s.applyBatch(index, batch, true)
}

func (s *Store) applyBatch(index uint64, batch []object.Changeset, owned bool) ([]Event, []error) {
	if index < s.live.index {
		panic(fmt.Sprintf("state: entry %d after %d", index, s.live.index)) // the log is ordered; continuing would make the masters differ
	}
	s.live.index = index
	n := 0
	for i := range batch {
		n += len(batch[i].Changes)
	}
	events := make([]Event, 0, n)
	errs := make([]error, len(batch))
	for i := range batch {
		events, errs[i] = s.apply(events, index, &batch[i], owned)
	}
	s.publish()
	return events, errs
}

// apply appends the events of one changeset to those of the batch.
func (s *Store) apply(events []Event, index uint64, c *object.Changeset, owned bool) ([]Event, error) {
	// First check all changes against the state, including this changeset's own earlier changes,
	// then write: a refused changeset has no effect.
	mark := len(events)
	var overlay map[object.Ref]object.Object
	if len(c.Changes) > overlayThreshold {
		overlay = make(map[object.Ref]object.Object, len(c.Changes))
	}
	get := func(r object.Ref) object.Object {
		if overlay != nil {
			if o, ok := overlay[r]; ok {
				return o
			}
		} else {
			for i := len(events) - 1; i >= mark; i-- {
				if events[i].Ref == r {
					return events[i].After
				}
			}
		}
		return s.get(r)
	}
	for _, x := range c.Expect {
		if x.Ref.Name == "" {
			for o := range s.live.List(x.Ref.Kind) {
				if o.Head().Version > x.Version {
					return events, conflict(o.Ref(), o, object.PartSpec, x.Version)
				}
			}
			continue
		}
		if o := get(x.Ref); x.Version != versionOf(o) {
			return events, conflict(x.Ref, o, object.PartSpec, x.Version)
		}
	}
	for _, x := range c.ExpectWithin {
		if o := s.live.newerWithin(x); o != nil {
			return events, conflict(o.Ref(), o, object.PartSpec, x.Version)
		}
	}
	for i := range c.Changes {
		x := &c.Changes[i]
		before := get(x.Ref)
		after, err := applyChange(index, c, x, before, owned)
		if err != nil {
			clear(events[mark:])
			return events[:mark], err
		}
		if overlay != nil {
			overlay[x.Ref] = after
		}
		like := before
		if like == nil && len(events) > 0 {
			like = events[len(events)-1].After // the pods of a set are created together
		}
		if after != nil && like != nil && x.Part != object.PartStatus {
			shareMeta(after.Head(), like.Head())
		}
		events = append(events, Event{Index: index, Op: x.Op, Part: x.Part, Ref: cmp.Or(after, before).Ref(), Before: before, After: after})
	}
	if err := s.live.checkDisruptions(events[mark:]); err != nil {
		clear(events[mark:])
		return events[:mark], err
	}
	for _, e := range events[mark:] {
		s.put(e.Ref, e.Before, e.After)
	}
	visible := slices.DeleteFunc(events[mark:], func(e Event) bool { return e.Part == object.PartSealed })
	return events[:mark+len(visible)], nil
}

// overlayThreshold is the number of changes up to which a linear search is faster than a map.
const overlayThreshold = 8

// applyChange returns the object after one change. With owned it may reuse the object of the
// change.
func applyChange(index uint64, c *object.Changeset, x *object.Change, before object.Object, owned bool) (object.Object, error) {
	given := func() object.Object {
		if owned {
			return x.Object.Object
		}
		return x.Object.Clone()
	}
	if x.Op == object.OpDelete {
		if before == nil {
			return nil, object.Errorf(object.CodeNotFound, x.Ref, "does not exist")
		}
		if before.Head().Version != x.Prior || (x.Created != 0 && before.Head().Created != x.Created) {
			return nil, conflict(x.Ref, before, x.Part, x.Prior)
		}
		return nil, nil
	}
	if x.Object.IsZero() || x.Object.Ref() != x.Ref {
		return nil, object.Errorf(object.CodeInvalid, x.Ref, "the change carries another object, or none")
	}
	if i, ok := orderOf(x.Ref.Kind); !ok || x.Ref.Kind == object.KindResource || x.Ref.Name == "" || reflect.TypeOf(x.Object.Object) != kindTypes[i] {
		return nil, object.Errorf(object.CodeInvalid, x.Ref, "not the address of an object, or of an object of another kind")
	}
	switch x.Op {
	case object.OpCreate:
		if before != nil {
			return nil, &object.Error{Code: object.CodeExists, Ref: x.Ref, Message: "exists already", By: before.Head().ChangedBy, At: before.Head().ChangedAt}
		}
		after := given()
		m := after.Head()
		m.Created, m.CreatedAt = cmp.Or(x.Adopted, index), c.Time
		m.Version, m.StatusVersion = index, index
		m.ChangedAt, m.ChangedBy, m.ChangedWhy = c.Time, c.Author, c.Reason
		return after, nil
	case object.OpUpdate:
		if before == nil {
			return nil, object.Errorf(object.CodeNotFound, x.Ref, "does not exist")
		}
		old := before.Head()
		if x.Created != 0 && old.Created != x.Created {
			return nil, conflict(x.Ref, before, x.Part, x.Prior)
		}
		if x.Part != "" && x.Part != object.PartSpec && x.Part != object.PartStatus && x.Part != object.PartSealed {
			return nil, object.Errorf(object.CodeInvalid, x.Ref, "there is no part %q; an update replaces the spec or the status", x.Part)
		}
		if x.Part == object.PartStatus {
			if old.StatusVersion != x.Prior {
				return nil, conflict(x.Ref, before, x.Part, x.Prior)
			}
			if before.StatusPtr() == nil {
				return nil, object.Errorf(object.CodeInvalid, x.Ref, "a %s has no status", x.Ref.Kind)
			}
			var after object.Object
			if owned { // an object with nothing but the status: the rest is copied into it
				after = x.Object.Object
				object.CopySpec(after, before)
			} else {
				after = before.Clone()
				object.CopyStatus(after, x.Object)
			}
			after.Head().StatusVersion = index
			return after, nil
		}
		if old.Version != x.Prior {
			return nil, conflict(x.Ref, before, x.Part, x.Prior)
		}
		after := given()
		object.CopyStatus(after, before)
		m := after.Head()
		if x.Part == object.PartSealed {
			*m = *old
			return after, nil
		}
		m.Created, m.CreatedAt, m.StatusVersion = old.Created, old.CreatedAt, old.StatusVersion
		m.Version = index
		m.ChangedAt, m.ChangedBy, m.ChangedWhy = c.Time, c.Author, c.Reason
		switch {
		case c.Author == object.RevisionAuthor: // a revert may restore fields that were edited since
		case !recordsEdits(old) || !object.Person(c.Author):
			m.Edits = old.Edits
		default:
			m.Edits = object.Edited(before, after, c.Author, c.Reason, c.Time, index)
		}
		return after, nil
	}
	return nil, object.Errorf(object.CodeInvalid, x.Ref, "there is no operation %q", x.Op)
}

// recordsEdits reports whether an object records changes by people: those that a stack declares do,
// except pods, which people cannot change.
func recordsEdits(m *object.Meta) bool {
	info, ok := object.Info(m.Kind)
	return ok && info.Declared && m.Kind != object.KindPod && m.Stack != "" && m.Owner.IsZero()
}

func versionOf(o object.Object) uint64 {
	if o == nil {
		return 0
	}
	return o.Head().Version
}

// conflict returns an error that names the author of the other write. Objects do not record who
// last reported their status, so a conflict about a status names only its version.
func conflict(r object.Ref, o object.Object, part object.Part, seen uint64) *object.Error {
	e := &object.Error{Code: object.CodeConflict, Ref: r, Hint: "Read it again and repeat the change."}
	if o == nil {
		e.Message = "was deleted in the meantime"
		return e
	}
	m := o.Head()
	if part == object.PartStatus {
		e.Message = fmt.Sprintf("has another status now (version %d of %d, expected %d)", m.StatusVersion, m.Created, seen)
		return e
	}
	e.By, e.At = m.ChangedBy, m.ChangedAt
	if seen == 0 {
		e.Message = fmt.Sprintf("was created by %s at %s", m.ChangedBy, m.ChangedAt.UTC().Format(time.RFC3339))
		return e
	}
	e.Message = fmt.Sprintf("was changed by %s at %s (version %d, expected %d)", m.ChangedBy, m.ChangedAt.UTC().Format(time.RFC3339), m.Version, seen)
	return e
}
