package state

import (
	"github.com/berthdev/berth/cluster/object"
)

// get returns an object as it is in the middle of Apply.
func (s *Store) get(r object.Ref) object.Object {
	i, ok := orderOf(r.Kind)
	if !ok {
		return nil
	}
	e, _ := s.live.tables[i].Get(entry{key: keyAt(r)})
	return e.obj
}

// lookup finds objects whose names come in order: pods of one set are side by side in the table,
// mostly with nothing between them.
type lookup struct {
	v    *Snapshot
	kind object.Kind
	it   cursor[entry] // at the last one, from the second of a kind on
}

func (w *lookup) get(r object.Ref) (object.Object, bool) {
	k := keyAt(r)
	switch {
	case w.kind != r.Kind: // the first of its kind may be the only one
		w.kind, w.it = r.Kind, nil
		return w.v.Get(r)
	case w.it == nil:
		t := w.v.table(r.Kind)
		if t == nil {
			return nil, false
		}
		w.it = t.Cursor()
	case w.it.Next() && w.it.Item().key == k:
		return w.it.Item().obj, true
	}
	if w.it.Seek(entry{key: k}) && w.it.Item().key == k {
		return w.it.Item().obj, true
	}
	return nil, false
}

// pod is get for pods.
func (w *lookup) pod(r object.Ref) (*object.Pod, bool) {
	o, ok := w.get(r)
	if !ok {
		return nil, false
	}
	p, ok := o.(*object.Pod)
	return p, ok
}
