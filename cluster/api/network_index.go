package api

import (
	"context"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// routingKinds are the kinds of which the network watch of every node gets each change at once.
var routingKinds = []object.Kind{object.KindNetwork, object.KindService, object.KindEndpoints, object.KindIngress, object.KindPolicyRules}

// networkIndex finds the index of the last change that the network watches of nodes deliver. The index of the state
// would not do, because a watch reaches that only with its next bookmark.
type networkIndex struct {
	mu      sync.Mutex
	history object.History
	read    uint64 // the log has been read up to this index
	changed uint64
}

// current returns the index, after it has read the events since the last call.
func (n *networkIndex) current(c Cluster) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := c.Snapshot()
	if n.read == 0 || n.history != v.History() {
		n.restart(v)
	}
	if n.read >= v.Index() {
		return n.changed
	}
	log, err := c.Watch(n.read)
	if err != nil {
		n.restart(v)
		return n.changed
	}
	defer log.Close()
	withoutWaiting, cancel := context.WithCancel(context.Background())
	cancel()
	for n.read < v.Index() {
		events, err := log.Next(withoutWaiting)
		if err != nil {
			break
		}
		for _, e := range events {
			n.read = e.Index
			if changesNetwork(e) {
				n.changed = e.Index
			}
		}
	}
	return n.changed
}

// restart begins with the newest object of a state. That overlooks deletions, so it never demands too much.
func (n *networkIndex) restart(v *state.Snapshot) {
	n.history, n.read, n.changed = v.History(), v.Index(), 0
	for _, kind := range routingKinds {
		for o := range v.List(kind) {
			n.changed = max(n.changed, min(o.Head().Version, v.Index()))
		}
	}
}

func changesNetwork(e state.Event) bool {
	if e.Ref.Kind != object.KindNode {
		return slices.Contains(routingKinds, e.Ref.Kind)
	}
	before, existed := e.Before.(*object.Node)
	after, exists := e.After.(*object.Node)
	return !existed || !exists || !after.SameForNetwork(before)
}
