package state

import "github.com/tidwall/btree"

// ascend visits the entries of a table from a key on. With a stack, it visits only that stack's entries.
//
//go:noinline
func (x *planIndexes) ascend(t table, order int, stack string, from key, visit func(entry) bool) {
	if stack == "" {
		concrete(t).Ascend(entry{key: from}, visit)
		return
	}
	var hint btree.PathHint
	concrete(x.byStack.tree).Ascend(stackEntry{stack, order, from}, func(at stackEntry) bool {
		if at.stack != stack || at.table != order {
			return false
		}
		e, _ := concrete(t).GetHint(entry{key: at.key}, &hint)
		return visit(e)
	})
}
