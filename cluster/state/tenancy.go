package state

import (
	"iter"
	"maps"

	"github.com/berthdev/berth/cluster/object"
)

// Tenancy sums up the pods that are bound to a node and have not ended. It never changes. Equal pointers
// mean the same node, and that none of its pods was added or removed, or changed its requests, owner,
// template or labels. This holds across snapshots and forks.
type Tenancy struct {
	Usage
	WithoutCPU, WithoutMemory int // the numbers of pods that request none
}

// plus returns a new tenancy with one pod more or less. t may be nil.
func (t *Tenancy) plus(pod Usage, sign int) *Tenancy {
	next := new(Tenancy)
	if t != nil {
		*next = *t
	}
	next.Usage = Usage{CPU: next.CPU + pod.CPU*object.CPU(sign), Memory: next.Memory + pod.Memory*object.Bytes(sign), Pods: next.Pods + sign}
	if pod.CPU == 0 {
		next.WithoutCPU += sign
	}
	if pod.Memory == 0 {
		next.WithoutMemory += sign
	}
	return next
}

// TenancyOf returns the sums of the pods that are bound to a node.
func (v *Snapshot) TenancyOf(node string) Tenancy {
	if u, ok := v.idx.usage.Get(nodeUsage{node: node}); ok {
		return *u.tenancy
	}
	return Tenancy{}
}

// Tenancies yields the nodes that have pods bound, ordered by name.
func (v *Snapshot) Tenancies() iter.Seq2[string, *Tenancy] {
	return func(yield func(string, *Tenancy) bool) {
		v.idx.usage.Scan(func(u nodeUsage) bool { return yield(u.node, u.tenancy) })
	}
}

// SameTenancies reports whether both snapshots certainly have the same pods bound to the same
// nodes. O(1); false means that they may differ.
func (v *Snapshot) SameTenancies(o *Snapshot) bool { return v.idx.usage == o.idx.usage }

// SameObjects reports whether both snapshots certainly have the same objects of a kind. O(1); false
// means that they may differ.
func (v *Snapshot) SameObjects(o *Snapshot, k object.Kind) bool { return v.table(k) == o.table(k) }

// regrouped reports whether a bound pod has another owner, template or labels, while its requests
// are the same.
func regrouped(before, after *object.Pod) bool {
	return before != nil && after != nil && (before.Owner != after.Owner || before.Spec.Template != after.Spec.Template ||
		before.Spec.Pod != after.Spec.Pod || !maps.Equal(before.Labels, after.Labels))
}
