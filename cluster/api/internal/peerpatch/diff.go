package peerpatch

import (
	"reflect"
	"slices"
	"sync"
	"weak"

	"github.com/berthdev/berth/cluster/object"
)

// Change is the change of one list of addresses.
type Change struct {
	index uint64 // of the entry of the log
	rules object.Ref
	id    changeID
	edits []object.PeersEdit
	line  func() []byte // encodes a patch with only this change, once for all watches
}

func newChange(index uint64, rules object.Ref, id changeID, edits []object.PeersEdit) *Change {
	c := &Change{index: index, rules: rules, id: id, edits: edits}
	c.line = sync.OnceValue(func() []byte { return encode(c) })
	return c
}

// changeID is equal for changes that can share a patch.
type changeID struct {
	list          int
	before, after string // digests
}

// minShared is the length from which a list is larger than the overhead of a patch.
const minShared = 16

// Split returns the rules without their long lists, and the changes that add those again.
func Split(index uint64, rules *object.PolicyRules) (*object.PolicyRules, []*Change) {
	var changes []*Change
	rest, lists := rules.Editable()
	for i, list := range lists {
		if len(*list) >= minShared {
			changes = append(changes, newChange(index, rules.Ref(), changeID{i, object.PeersDigest(nil), object.PeersDigest(*list)}, []object.PeersEdit{{Add: *list}}))
			*list = nil
		}
	}
	return rest, changes
}

// diff returns the changes between two versions, or nil if they differ in more than addresses.
func diff(index uint64, before, after *object.PolicyRules) (changes []*Change) {
	before, from := before.Editable()
	after, to := after.Editable()
	if len(from) != len(to) {
		return nil
	}
	for i := range from {
		if a, b := *from[i], *to[i]; !slices.Equal(a, b) {
			changes = append(changes, newChange(index, after.Ref(), changeID{i, object.PeersDigest(a), object.PeersDigest(b)}, edits(a, b)))
		}
		*from[i], *to[i] = nil, nil
	}
	if !reflect.DeepEqual(before, after) {
		return nil
	}
	return changes
}

// edits returns the edits that turn one list into another. They are minimal if both are sorted alike.
func edits(from, to []string) (all []object.PeersEdit) {
	stays := make(map[string]bool, len(to))
	for _, address := range to {
		stays[address] = true
	}
	same := func() bool { return len(from) > 0 && len(to) > 0 && from[0] == to[0] }
	for {
		var e object.PeersEdit
		for ; same(); from, to = from[1:], to[1:] {
			e.Keep++
		}
		if len(from)+len(to) == 0 {
			return all
		}
		for len(from)+len(to) > 0 && !same() {
			if len(to) == 0 || len(from) > 0 && !stays[from[0]] {
				e.Drop, from = e.Drop+1, from[1:]
			} else {
				e.Add, to = append(e.Add, to[0]), to[1:]
			}
		}
		all = append(all, e)
	}
}

// Cache compares two versions once for all watches. The zero value is ready for concurrent use.
type Cache struct {
	mu    sync.Mutex
	diffs map[[2]weak.Pointer[object.PolicyRules]][]*Change
	size  int // of the diffs, lines, edits and addresses
}

const (
	maxCached = 1 << 16
	lineSize  = 8 // what an encoded line counts for, besides its addresses
)

// Diff returns the changes that an entry of the log has made, or nil if the new version has to be sent whole.
func (c *Cache) Diff(index uint64, before, after *object.PolicyRules) []*Change {
	key := [...]weak.Pointer[object.PolicyRules]{weak.Make(before), weak.Make(after)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if changes, ok := c.diffs[key]; ok {
		return changes
	}
	if c.diffs == nil || c.size > maxCached {
		c.diffs, c.size = map[[2]weak.Pointer[object.PolicyRules]][]*Change{}, 0
	}
	changes := diff(index, before, after)
	c.diffs[key] = changes
	c.size += 1 + lineSize*len(changes)
	for _, change := range changes {
		for _, e := range change.edits {
			c.size += 1 + len(e.Add)
		}
	}
	return changes
}
