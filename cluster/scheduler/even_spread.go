package scheduler

import "slices"

// remaining returns where the pods of a class's set are after the moves so far. The kernel's own tally also has the
// pods that leave, because they still run when their replacements are placed.
func (e *balancer) remaining(c *class) *tally {
	t := e.sets[c.set]
	if t == nil {
		t = newTally()
		for n, pods := range c.set.nodes {
			t.add(n, pods)
		}
		e.sets[c.set] = t
	}
	return t
}

// isCrowded reports whether a pod shares its node, or a domain over which it is spread, with another pod of its set.
func (e *balancer) isCrowded(c *class, n int32) bool {
	t := e.remaining(c)
	return t.nodes[n] > 1 || slices.ContainsFunc(c.shape.spread, func(x domainWeight) bool { return t.in(x.d)[x.d.of[n]] > 1 })
}

// spreadGain returns by how much the move of a pod to another node lowers its penalty for being near others of its set.
func (e *balancer) spreadGain(c *class, from, to int32) int64 {
	t := e.remaining(c)
	gain := c.shape.spreadNode * int64(t.nodes[from]-1-t.nodes[to])
	for _, x := range c.shape.spread {
		if a, b := x.d.of[from], x.d.of[to]; a != b {
			gain += x.weight * int64(t.in(x.d)[a]-1-t.in(x.d)[b])
		}
	}
	return gain
}
