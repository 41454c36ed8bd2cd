package fake

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Network is the part of the control plane that a node uses for the cluster's network. A client.Client
// implements it.
type Network interface {
	WatchNetworkChanges(ctx context.Context, since uint64, each func(object.WatchEvent) error) error
	AwaitLeft(ctx context.Context, pod object.Ref, created uint64) error
}

// The defaults of a real node: how long a pod that stops waits for the other nodes, and how long changes are
// collected for a report.
const (
	leaveTime = time.Second
	gather    = 15 * time.Millisecond
)

// network is the state of a node that has Config.Network.
type network struct {
	applied      atomic.Uint64
	inTime, late atomic.Int64
}

// Departures returns how many pods have stopped after all nodes had acknowledged their removal, and how many
// without that.
func (n *Node) Departures() (inTime, late int) {
	return int(n.network.inTime.Load()), int(n.network.late.Load())
}

// awaitLeft waits until the other nodes send nothing new to a pod.
func (n *Node) awaitLeft(ctx context.Context, ref object.Ref, p *pod) {
	if n.cfg.Network == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	if n.cfg.Network.AwaitLeft(ctx, ref, p.created) == nil {
		n.network.inTime.Add(1)
	} else {
		n.network.late.Add(1)
	}
}

// watchNetwork acknowledges each state of the network, and reports at once if an endpoint was removed. It keeps
// no objects, because thousands of nodes share a process: older masters, which do not say when they last removed
// an endpoint, get a report for each change of endpoints.
func (n *Node) watchNetwork(ctx context.Context) {
	var since uint64
	left := false
	for {
		err := n.cfg.Network.WatchNetworkChanges(ctx, since, func(e object.WatchEvent) error {
			since = e.Index
			switch x, whole := e.Object.Object.(*object.Endpoints); {
			case e.Op == object.WatchBookmark, e.Op == object.WatchSynced:
				if n.network.applied.Store(e.Index); left {
					n.kick()
				}
				left = false
			case e.Patch != nil:
				left = left || e.Patch.LastRemoval == 0
			case e.Ref.Kind == object.KindEndpoints && e.Op != object.WatchCreate:
				left = left || !whole || x.Spec.LastRemoval == 0
			}
			return nil
		})
		if object.IsCode(err, object.CodeGone) {
			since = 0
		}
		if !n.pause(ctx, time.Second) {
			return
		}
	}
}
