package client

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// A Mirror holds the objects of a watch. While the watch lists all objects again, it still holds the
// previous ones. The zero value is ready for use. A Mirror is not safe for concurrent use.
type Mirror struct {
	// Keep selects the objects to hold; nil selects all.
	Keep func(object.Object) bool
	// Objects must not be changed by the caller.
	Objects map[object.Ref]object.Object

	list   []object.WatchEvent // the list so far, until it is complete
	synced bool
}

// Synced reports whether the mirror has a complete list and all changes that have arrived since.
func (m *Mirror) Synced() bool { return m.synced }

// Apply takes an event of Watch, and returns the changes that it made to the objects. A list takes
// effect when it is complete: its changes are the deletions of the objects that it lacks, followed by
// the objects that are new or different, in the order of the list.
func (m *Mirror) Apply(e object.WatchEvent) []object.WatchEvent {
	if !e.Object.IsZero() && m.Keep != nil && !m.Keep(e.Object.Object) {
		e.Op, e.Object = object.WatchDelete, object.Any{}
	}
	switch {
	case e.Op == object.WatchReset:
		m.list, m.synced = nil, false
	case e.Op == object.WatchSynced && !m.synced:
		return m.completeList()
	case e.Ref.IsZero():
	case !m.synced:
		m.list = append(m.list, e)
	case e.Op != object.WatchDelete:
		m.Objects[e.Ref] = e.Object.Object
		return []object.WatchEvent{e}
	case m.Objects[e.Ref] != nil:
		delete(m.Objects, e.Ref)
		return []object.WatchEvent{e}
	}
	return nil
}

func (m *Mirror) completeList() (changes []object.WatchEvent) {
	before, list := m.Objects, m.list
	m.Objects, m.list, m.synced = make(map[object.Ref]object.Object, len(list)), nil, true
	for _, e := range list {
		if m.Objects[e.Ref] = e.Object.Object; e.Op == object.WatchDelete {
			delete(m.Objects, e.Ref)
		}
	}
	for _, ref := range slices.SortedFunc(maps.Keys(before), object.Ref.Compare) {
		if m.Objects[ref] == nil {
			changes = append(changes, object.WatchEvent{Op: object.WatchDelete, Ref: ref})
		}
	}
	return append(changes, slices.DeleteFunc(list, func(e object.WatchEvent) bool {
		was, is := before[e.Ref], m.Objects[e.Ref]
		return is == nil || is != e.Object.Object || was != nil && was.Head().Version == is.Head().Version && was.Head().StatusVersion == is.Head().StatusVersion
	})...)
}

// WatchUntil keeps a mirror up to date until done returns true or an error, or ctx ends. It calls done
// whenever a list is complete, and with the changes of each later entry of the log, so that done never
// sees only some of the objects that were written together.
func (c *Client) WatchUntil(ctx context.Context, o WatchOptions, m *Mirror, done func(changes []object.WatchEvent) (bool, error)) error {
	stop := errors.New("done")
	var changes []object.WatchEvent
	report := func() error {
		ok, err := done(changes)
		if changes = nil; err != nil || !ok {
			return err
		}
		return stop
	}
	err := c.Watch(ctx, o, func(e object.WatchEvent) error {
		if len(changes) > 0 && m.Synced() && completeIndex(e) >= changes[0].Index {
			if err := report(); err != nil {
				return err
			}
		}
		if changes = append(changes, m.Apply(e)...); e.Op == object.WatchSynced {
			return report()
		}
		return nil
	})
	if errors.Is(err, stop) {
		return nil
	}
	return err
}
