package scheduler

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/state"
)

// sortClasses orders classes with waiting pods as they are placed. Only approved priorities decide which turns a
// namespace gets. Its own priorities then decide which of its classes takes each of these turns.
func sortClasses(v *state.Snapshot, classes []*class) {
	slices.SortFunc(classes, compareClasses)
	if !slices.ContainsFunc(classes, func(c *class) bool { return c.priority != 0 }) {
		return
	}
	queues := map[string][]*class{}
	for _, c := range classes {
		queues[c.namespace] = append(queues[c.namespace], c)
	}
	for _, queue := range queues {
		slices.SortStableFunc(queue, func(a, b *class) int { return cmp.Compare(b.priority, a.priority) })
	}
	slices.SortStableFunc(classes, func(a, b *class) int {
		return cmp.Compare(v.ApprovedPriority(b.namespace, b.key.tmpl), v.ApprovedPriority(a.namespace, a.key.tmpl))
	})
	for i, c := range classes {
		queue := queues[c.namespace]
		classes[i], queues[c.namespace] = queue[0], queue[1:]
	}
}

// firstTier returns the longest prefix of sorted classes in which none takes precedence over another.
func firstTier(v *state.Snapshot, classes []*class) []*class {
	approved, own := v.ApprovedPriority(classes[0].namespace, classes[0].key.tmpl), map[string]int{}
	for i, c := range classes {
		if priority, seen := own[c.namespace]; seen && priority != c.priority || v.ApprovedPriority(c.namespace, c.key.tmpl) != approved {
			return classes[:i]
		}
		own[c.namespace] = c.priority
	}
	return classes
}
