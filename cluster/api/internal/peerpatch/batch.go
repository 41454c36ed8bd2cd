package peerpatch

import (
	"encoding/json"

	"github.com/berthdev/berth/cluster/object"
)

// Batch collects the changes that one watch has yet to send. The zero value is empty.
type Batch struct {
	patches [][]*Change         // equal changes share a patch
	open    map[changeID]int    // the positions of the patches that further rules may join
	named   map[object.Ref]bool // the rules in those patches
}

// Add adds the changes that an entry of the log made to the rules of one policy. There must be at least one.
func (b *Batch) Add(changes []*Change) {
	rules := changes[0].rules
	if b.open == nil || b.named[rules] { // A second change must not join a patch that precedes the first.
		b.open, b.named = map[changeID]int{}, map[object.Ref]bool{}
	}
	b.named[rules] = true
	for i, c := range changes {
		if at, ok := b.open[c.id]; ok {
			b.patches[at] = append(b.patches[at], c)
		} else {
			b.open[c.id] = len(b.patches)
			b.patches = append(b.patches, changes[i:i+1:i+1])
		}
	}
}

// Empty reports whether there is nothing to send.
func (b *Batch) Empty() bool { return len(b.patches) == 0 }

// Take returns the encoded lines to send, and empties the batch.
func (b *Batch) Take() [][]byte {
	lines := make([][]byte, len(b.patches))
	for i, equal := range b.patches {
		if len(equal) == 1 {
			lines[i] = equal[0].line()
		} else {
			lines[i] = encode(equal...)
		}
	}
	*b = Batch{}
	return lines
}

// encode returns the line for equal changes. It has the index of the first, so a watch that resumes there misses none.
func encode(equal ...*Change) []byte {
	first := equal[0]
	p := &object.PeersPatch{Policies: map[string][]string{}, List: first.id.list, Base: first.id.before, Edits: first.edits}
	for _, c := range equal {
		p.Policies[c.rules.Namespace] = append(p.Policies[c.rules.Namespace], c.rules.Name)
	}
	line, _ := json.Marshal(object.WatchEvent{Index: first.index, Op: object.WatchPeers, Peers: p}) // strings and numbers always encode
	return line
}
