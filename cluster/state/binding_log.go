package state

import "github.com/berthdev/berth/cluster/object"

// bindingLogSpan is the number of changes that a binding log holds at least. It holds at most twice as many.
const bindingLogSpan = 4096

// Rebinding names a pod that has come to a node or left it, or that has changed its requests, owner,
// template or labels there.
type Rebinding struct {
	Pod  object.Ref
	Node string
}

// bindingLog has the latest rebindings in two immutable lists, which begin with their newest entries.
// Snapshots and forks share the entries of their common past.
type bindingLog struct {
	recent, older *bindingEntry
	count         uint64 // of all entries that were ever added
}

type bindingEntry struct {
	Rebinding
	previous *bindingEntry
}

// add records a change, unless it concerns no node.
func (l *bindingLog) add(pod object.Ref, node string) {
	if node == "" {
		return
	}
	if l.count%bindingLogSpan == 0 {
		l.recent, l.older = nil, l.recent
	}
	l.recent = &bindingEntry{Rebinding{pod, node}, l.recent}
	l.count++
}

// since returns the entries that were added after an earlier state of the log, the newest first. It returns
// false if the log does not continue that one, or no longer reaches back to it.
func (l *bindingLog) since(earlier *bindingLog) ([]Rebinding, bool) {
	if l.count < earlier.count || l.count-earlier.count > 2*bindingLogSpan {
		return nil, false
	}
	out := make([]Rebinding, l.count-earlier.count)
	e, older := l.recent, l.older
	for i := range out {
		if e == nil {
			return nil, false
		}
		if out[i], e = e.Rebinding, e.previous; e == nil {
			e, older = older, nil
		}
	}
	return out, e == earlier.recent
}
