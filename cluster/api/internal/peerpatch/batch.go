package peerpatch

import "github.com/berthdev/berth/cluster/object"

// Batch collects the changes that one watch has yet to send. The zero value is empty.
type Batch struct {
	lines []object.WatchEvent
	open  map[changeID]*object.PeersPatch // the patches that further rules may join
	named map[object.Ref]bool             // the rules in those patches
}

// Add adds the changes that an entry of the log made to some rules.
func (b *Batch) Add(index uint64, rules object.Ref, changes []Change) {
	if b.open == nil || b.named[rules] { // A second change must not join a patch that precedes the first.
		b.open, b.named = map[changeID]*object.PeersPatch{}, map[object.Ref]bool{}
	}
	b.named[rules] = true
	for _, c := range changes {
		p := b.open[c.id]
		if p == nil {
			p = &object.PeersPatch{Policies: map[string][]string{}, List: c.id.list, Base: c.id.before, Edits: c.edits}
			b.open[c.id] = p
			// A line has the index of its first change, so a watch that resumes there misses none.
			b.lines = append(b.lines, object.WatchEvent{Index: index, Op: object.WatchPeers, Peers: p})
		}
		p.Policies[rules.Namespace] = append(p.Policies[rules.Namespace], rules.Name)
	}
}

// Empty reports whether there is nothing to send.
func (b *Batch) Empty() bool { return len(b.lines) == 0 }

// Take returns the lines to send, and empties the batch.
func (b *Batch) Take() []object.WatchEvent {
	lines := b.lines
	*b = Batch{}
	return lines
}
