package network

import (
	"fmt"
	"net/netip"
	"time"

	"go4.org/netipx"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// rangeHold is how long the pod range of a deleted node is held back: there may still be packets to
// its pods, and routes to it.
const rangeHold = time.Minute

// PodRanges is the controller of the network: it allots every node a range of pod addresses. Its
// record is exact and needs no memory of past events: a range belongs to a node, is held back, or
// is free.
type PodRanges struct{}

// Name implements reconcile.Controller.
func (PodRanges) Name() string { return "network" }

// Inputs implements reconcile.Controller.
func (PodRanges) Inputs() []reconcile.Input {
	return []reconcile.Input{
		{Kind: object.KindNetwork, Keys: reconcile.OwnKey},
		{Kind: object.KindNode, Keys: func(_ *state.Snapshot, e state.Event) []object.Ref {
			before, _ := e.Before.(*object.Node)
			after, _ := e.After.(*object.Node)
			if before != nil && after != nil && after.Spec.PodRange != "" &&
				before.Spec.PodRange == after.Spec.PodRange && before.Status.PodRange == after.Status.PodRange {
				return nil
			}
			return []object.Ref{{Kind: object.KindNetwork, Name: object.NetworkName}}
		}},
	}
}

// Outputs implements reconcile.Controller.
func (PodRanges) Outputs() []object.Kind {
	return []object.Kind{object.KindNetwork, object.KindNode, object.KindEvent}
}

// Reconcile implements reconcile.Controller.
func (PodRanges) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (reconcile.Result, error) {
	w := reconcile.NewWork("network", v, now)
	n, ok := state.Find[*object.Network](v, key)
	if !ok {
		return w.Finish()
	}
	pool, bits, ok := n.Spec.PodPool()
	if !ok {
		return w.Finish() // the network has no valid range to allot from
	}
	a := &rangeAllocation{pool: pool, bits: bits}
	a.readNodes(v)
	a.keepReportedRanges()
	a.holdReleasedRanges(n.Status, now)
	left := a.allocate()

	for _, x := range a.given {
		after := x.node.Clone().(*object.Node)
		after.Spec.PodRange = x.prefix.String()
		w.Changes.Update(x.node, after)
		w.SetReason("pod ranges for nodes without one")
	}
	for _, x := range left {
		const reason = "no_pod_range"
		message := fmt.Sprintf("no pod range is left for it: all /%d of %s are taken or held. Give the network a larger range (pods), or remove nodes that no longer exist", bits, pool)
		if !w.HasRecentEvent(x.Ref(), reason, message) {
			w.SetReason("no pod range is left")
			w.RecordEvent(x.Ref(), reconcile.LevelWarning, reason, "%s", message)
		}
	}
	for _, h := range a.held {
		w.WakeAt(h.Until)
	}
	w.SetReason("allocation of pod ranges")
	reconcile.SetStatus(w, n, &n.Status, &object.NetworkStatus{Allotted: a.allotted(), Held: a.held, Waiting: len(left)})
	w.Expect(n)
	return w.Finish()
}

// rangeAllocation is the allocation of pod ranges in one reconciliation.
type rangeAllocation struct {
	pool netip.Prefix
	bits int

	taken    netipx.IPSetBuilder // allotted to existing nodes
	reported []netip.Prefix      // ranges that the nodes' pods have their addresses from, as the nodes report
	waiting  []*object.Node      // nodes without a range, by name
	held     []object.HeldRange
	given    []assignedRange
}

type assignedRange struct {
	node   *object.Node
	prefix netip.Prefix
}

// readNodes collects the ranges of the nodes.
func (a *rangeAllocation) readNodes(v *state.Snapshot) {
	for n := range state.All[*object.Node](v, object.KindNode) {
		if p, ok := object.Prefix(n.Status.PodRange); ok {
			a.reported = append(a.reported, p)
		}
		if p, ok := object.Prefix(n.Spec.PodRange); ok {
			a.taken.AddPrefix(p)
		} else {
			a.waiting = append(a.waiting, n)
		}
	}
}

// keepReportedRanges allots to nodes the ranges that they already use, if no other node has them.
// Nodes have such ranges if they are older than the allocation by the masters, or were removed and
// joined again.
func (a *rangeAllocation) keepReportedRanges() {
	var still []*object.Node
	taken := a.ipSet(&a.taken)
	for _, n := range a.waiting {
		p, ok := object.Prefix(n.Status.PodRange)
		if ok && a.pool.Contains(p.Addr()) && p.Bits() >= a.pool.Bits() && !taken.OverlapsPrefix(p) {
			a.assign(n, p)
			taken = a.ipSet(&a.taken)
		} else {
			still = append(still, n)
		}
	}
	a.waiting = still
}

// assign allots a range to a node.
func (a *rangeAllocation) assign(n *object.Node, p netip.Prefix) {
	a.taken.AddPrefix(p)
	a.given = append(a.given, assignedRange{n, p})
}

// holdReleasedRanges holds back ranges that were allotted to nodes which no longer exist.
func (a *rangeAllocation) holdReleasedRanges(was object.NetworkStatus, now time.Time) {
	taken := a.ipSet(&a.taken)
	var gone netipx.IPSetBuilder
	for _, s := range was.Allotted {
		if p, ok := object.Prefix(s); ok {
			gone.AddPrefix(p)
		}
	}
	gone.RemoveSet(taken)
	for _, h := range was.Held {
		var rest netipx.IPSetBuilder
		if p, ok := object.Prefix(h.Range); ok && h.Until.After(now) {
			rest.AddPrefix(p)
		}
		rest.RemoveSet(taken) // adopted
		for _, p := range a.ipSet(&rest).Prefixes() {
			a.held = append(a.held, object.HeldRange{Range: p.String(), Until: h.Until})
		}
	}
	for _, p := range a.ipSet(&gone).Prefixes() {
		a.held = append(a.held, object.HeldRange{Range: p.String(), Until: now.Add(rangeHold)})
	}
}

// allocate allots the lowest free ranges to nodes without one. It returns the nodes for which none
// is left.
func (a *rangeAllocation) allocate() []*object.Node {
	if len(a.waiting) == 0 {
		return nil
	}
	var free netipx.IPSetBuilder
	free.AddPrefix(a.pool)
	free.RemoveSet(a.ipSet(&a.taken))
	for _, h := range a.held {
		if p, ok := object.Prefix(h.Range); ok {
			free.RemovePrefix(p)
		}
	}
	for _, p := range a.reported { // even if they are not allotted: pods have their addresses
		free.RemovePrefix(p)
	}
	left := a.waiting
	for _, run := range a.ipSet(&free).Prefixes() {
		for next := run.Addr(); len(left) > 0 && run.Bits() <= a.bits && run.Contains(next); {
			p := netip.PrefixFrom(next, a.bits)
			a.assign(left[0], p)
			left = left[1:]
			next = netipx.PrefixLastIP(p).Next()
		}
	}
	return left
}

// allotted returns the allotted ranges, as the status stores them.
func (a *rangeAllocation) allotted() []string {
	var out []string
	for _, p := range a.ipSet(&a.taken).Prefixes() {
		out = append(out, p.String())
	}
	return out
}

// ipSet returns the set of a builder; its prefixes are the fewest possible, in order. Building
// fails only for invalid prefixes, and these are never added.
func (a *rangeAllocation) ipSet(b *netipx.IPSetBuilder) *netipx.IPSet {
	s, err := b.IPSet()
	if err != nil {
		panic(err)
	}
	return s
}
