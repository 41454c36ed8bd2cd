package state

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/berthdev/berth/cluster/object"
)

// Hasher computes a hash that is equal for equal states, whether they come from a log, a snapshot
// or a restore. It caches the hash of each object, so the next Sum costs only what has changed
// since. It must be used by one goroutine.
type Hasher struct {
	tables []table          // of the last Sum, by kindOrder
	hashes [][]hashedObject // in the order of the tables
}

type hashedObject struct {
	obj  object.Object
	hash uint64
}

// Sum returns the hash of a snapshot: the sum of the hashes of its objects.
func (h *Hasher) Sum(v *Snapshot) (sum uint64, err error) {
	if h.tables == nil {
		h.tables, h.hashes = make([]table, len(v.tables)), make([][]hashedObject, len(v.tables))
	}
	for i, t := range v.tables {
		if t != h.tables[i] {
			if err := h.update(i, t); err != nil {
				return 0, err
			}
		}
		for j := range h.hashes[i] {
			sum += h.hashes[i][j].hash
		}
	}
	return sum, nil
}

// update updates the hashes of one kind's objects. Both lists are in the order of their keys, and a
// written object has another pointer.
func (h *Hasher) update(i int, t table) (err error) {
	old, updated := h.hashes[i], make([]hashedObject, 0, t.Len())
	t.Scan(func(e entry) bool {
		for len(old) > 0 && old[0].obj != e.obj && keyOf(old[0].obj).less(e.key) {
			old = old[1:]
		}
		if len(old) > 0 && old[0].obj == e.obj {
			updated = append(updated, old[0])
			return true
		}
		var hash uint64
		hash, err = hashObject(e.obj)
		updated = append(updated, hashedObject{e.obj, hash})
		return err == nil
	})
	if err == nil {
		h.tables[i], h.hashes[i] = t, updated
	}
	return err
}

func keyOf(o object.Object) key { return keyAt(o.Ref()) }

func hashObject(o object.Object) (uint64, error) {
	b, err := object.Encode(o)
	if err != nil {
		return 0, err
	}
	hash := sha256.Sum256(b)
	return binary.LittleEndian.Uint64(hash[:]), nil
}
