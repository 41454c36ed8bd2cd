package master

import (
	"context"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// acknowledgements has the nodes that have not applied the network state of an index yet. All pods that wait
// for the index share it, so a report costs the same however many nodes and pods there are. The mutex of
// heartbeats guards it.
type acknowledgements struct {
	missing  map[string]struct{}
	complete chan struct{} // closed when none is missing
	waiters  int
}

func (a *acknowledgements) remove(node string) {
	if _, ok := a.missing[node]; !ok {
		return
	}
	if delete(a.missing, node); len(a.missing) == 0 {
		close(a.complete)
	}
}

// acknowledges reports whether pods wait for a node. They do not wait for a lost one, whose state is unknown.
func acknowledges(n *object.Node) bool {
	return n.Status.Condition != object.NodeLost && n.Status.Resync != object.ResyncAwaited
}

// awaitAcknowledgements waits until the nodes with a proxy have acknowledged an index. If ctx ends first, it
// returns those that have not, in order.
func (b *heartbeats) awaitAcknowledgements(ctx context.Context, v *state.Snapshot, index uint64) []string {
	a := b.joinWaiters(v, index)
	select {
	case <-a.complete:
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.waiters--; a.waiters == 0 {
		delete(b.awaited, index)
	}
	return slices.Sorted(maps.Keys(a.missing))
}

func (b *heartbeats) joinWaiters(v *state.Snapshot, index uint64) *acknowledgements {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.awaited[index]
	if a == nil {
		a = &acknowledgements{missing: map[string]struct{}{}, complete: make(chan struct{})}
		for n := range state.All[*object.Node](v, object.KindNode) {
			// A node that has not reported since this master leads may have a proxy.
			if x, ever := b.heard[n.Name]; acknowledges(n) && x.applied < index && (!ever || x.applied != 0) {
				a.missing[n.Name] = struct{}{}
			}
		}
		if len(a.missing) == 0 {
			close(a.complete)
		}
		if b.awaited == nil {
			b.awaited = map[uint64]*acknowledgements{}
		}
		b.awaited[index] = a
	}
	a.waiters++
	return a
}

// excuseAbsent ends the waits for nodes that have been lost or removed since they began.
func (b *heartbeats) excuseAbsent(v *state.Snapshot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a := range b.awaited {
		for name := range a.missing {
			if n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: name}); !ok || !acknowledges(n) {
				a.remove(name)
			}
		}
	}
}
