// Package lostpods finds the pods whose open connections a node has to reset: those on abandoned or removed nodes,
// unless they are still ready endpoints, and the former primaries of services. It reads only network views;
// the proxy and the ingress act on the result.
package lostpods

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Tracker compares successive views. Its zero value is ready for use.
type Tracker struct {
	nodes   []*object.Node // of the previous view
	removed []*object.Node // nodes that no longer exist, but still have ready endpoints
	lost    addresses
}

// Loss has the pods that are lost in one view and were not in the previous one. Each pod is reported only once,
// because a connection that is established later proves that the pod is alive.
type Loss struct{ before, after addresses }

// Has reports whether an address belongs to one of the pods.
func (l Loss) Has(a netip.Addr) bool { return l.after.has(a) && !l.before.has(a) }

// addresses has the lost pods of one view.
type addresses struct {
	ranges []netip.Prefix
	// ready has the endpoints on the nodes, and whether each is ready. A CNI plugin may choose addresses outside the ranges.
	ready map[netip.Addr]bool
}

func (s addresses) has(a netip.Addr) bool {
	if ready, listed := s.ready[a]; listed {
		return !ready
	}
	return slices.ContainsFunc(s.ranges, func(r netip.Prefix) bool { return r.Contains(a) })
}

// Update returns the pods that were lost since the previous view, and false if there are none.
func (t *Tracker) Update(v *object.NetworkView) (Loss, bool) {
	removed := t.removedNodes(v)
	names := map[string]bool{}
	var lost addresses
	for _, name := range v.Abandoned {
		names[name] = true
		if n := findNode(v, name); n != nil {
			lost.ranges = append(lost.ranges, n.Ranges()...)
		}
	}
	for _, n := range removed {
		names[n.Name] = true
		lost.ranges = append(lost.ranges, unusedRanges(v, n)...)
	}
	var serving map[string]bool
	if len(names) > 0 {
		lost.ready, serving = endpointsOn(v, names)
	}
	loss := Loss{before: t.lost, after: lost}
	t.nodes, t.lost = v.Nodes, lost
	t.removed = slices.DeleteFunc(removed, func(n *object.Node) bool { return !serving[n.Name] })
	return loss, !loss.empty()
}

// removedNodes returns the known nodes that a view lacks.
func (t *Tracker) removedNodes(v *object.NetworkView) []*object.Node {
	if slices.Equal(t.nodes, v.Nodes) {
		return t.removed
	}
	return slices.DeleteFunc(slices.Concat(t.removed, t.nodes), func(n *object.Node) bool { return findNode(v, n.Name) != nil })
}

func findNode(v *object.NetworkView, name string) *object.Node {
	i, ok := slices.BinarySearchFunc(v.Nodes, name, func(n *object.Node, name string) int { return strings.Compare(n.Name, name) })
	if !ok {
		return nil
	}
	return v.Nodes[i]
}

// unusedRanges returns the ranges of a removed node that no other node has taken over.
func unusedRanges(v *object.NetworkView, removed *object.Node) []netip.Prefix {
	return slices.DeleteFunc(removed.Ranges(), func(r netip.Prefix) bool {
		return slices.ContainsFunc(v.Nodes, func(n *object.Node) bool { return slices.ContainsFunc(n.Ranges(), r.Overlaps) })
	})
}

// endpointsOn returns whether each endpoint on the nodes is ready in any service, and the nodes that have a ready one.
func endpointsOn(v *object.NetworkView, nodes map[string]bool) (ready map[netip.Addr]bool, serving map[string]bool) {
	ready, serving = map[netip.Addr]bool{}, map[string]bool{}
	add := func(list []object.Endpoint, isReady bool) {
		for _, e := range list {
			if !nodes[e.Node] {
				continue
			}
			a, err := netip.ParseAddr(e.Address)
			if err != nil {
				continue
			}
			ready[a] = ready[a] || isReady
			serving[e.Node] = serving[e.Node] || isReady
		}
	}
	for _, e := range v.Endpoints {
		add(e.Spec.Ready, true)
		add(e.Spec.NotReady, false)
		add(e.Spec.Leaving, false)
	}
	return ready, serving
}

func (l Loss) empty() bool {
	for _, r := range l.after.ranges {
		if !slices.Contains(l.before.ranges, r) {
			return false
		}
	}
	for _, s := range []addresses{l.before, l.after} {
		for a := range s.ready {
			if l.Has(a) {
				return false
			}
		}
	}
	return true
}
