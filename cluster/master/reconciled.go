package master

// reconciledSpan is the number of reconciliations that the leader remembers at least. It remembers at most
// twice as many.
const reconciledSpan = 8192

// reconciledKeys are the keys that the leader loop has reconciled last. A forecast begins with an earlier
// snapshot, on which these keys may still have work to do.
type reconciledKeys struct {
	since         uint64 // the lists have all reconciliations on snapshots after this index
	older, recent []reconciledKey
}

type reconciledKey struct {
	task
	index uint64 // of the snapshot
}

// add records that a key was reconciled on the snapshot with an index.
func (r *reconciledKeys) add(t task, index uint64) {
	if len(r.recent) == reconciledSpan {
		if n := len(r.older); n > 0 {
			r.since = r.older[n-1].index
		}
		r.older, r.recent = r.recent, r.older[:0]
	}
	r.recent = append(r.recent, reconciledKey{t, index})
}

// after returns the keys that were reconciled on snapshots after an index, in their order. It returns false
// if it has forgotten some.
func (r *reconciledKeys) after(index uint64) (tasks []task, ok bool) {
	if index < r.since {
		return nil, false
	}
	for _, list := range [][]reconciledKey{r.older, r.recent} {
		first := len(list)
		for first > 0 && list[first-1].index > index {
			first--
		}
		for _, x := range list[first:] {
			tasks = append(tasks, x.task)
		}
	}
	return tasks, true
}
