package agent

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
)

// Masters is the part of the control plane that a node uses. Package cluster/client implements it
// over HTTPS. All methods can be called concurrently and honour their context.
type Masters interface {
	// WatchPods calls each for every change of the pods that are bound to the node, in the order of
	// their indexes, from one goroutine. The pods are complete: Spec.Pod is set. If since is 0, it
	// first delivers the existing pods as creates, then WatchSynced; otherwise only changes after
	// since. It returns the error of each, of the context or of the connection. CodeGone means that
	// since is too old and the caller has to start again with 0.
	WatchPods(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error

	// WatchVolumes works like WatchPods, for the persistent volumes of the node and for all volume
	// classes. object.ReportAnswer says whether there are any.
	WatchVolumes(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error

	// WatchNetwork works like WatchPods, for the objects of the cluster's network: nodes, the
	// network, services, endpoints, ingresses and policy rules. A WatchBookmark follows the last
	// event of an entry.
	WatchNetwork(ctx context.Context, since uint64, each func(object.WatchEvent) error) error

	// AwaitLeft returns when no node sends new requests to a pod of this node any more: the pod has
	// left the endpoints of its services, and every node has applied that. An error means that this
	// is not known; the caller limits the wait by ctx.
	AwaitLeft(ctx context.Context, pod object.Ref, created uint64) error

	// Report sends statuses and returns when they are committed. It is also the heartbeat. After an
	// error the report may or may not have been committed; it can be sent again.
	Report(ctx context.Context, r object.Report) (object.ReportAnswer, error)

	// Reveal returns a `content` object with its values in plain text: a version of a config map,
	// or of a secret that a pod of this node reads. CodeNotFound means that it does not exist.
	Reveal(ctx context.Context, namespace, name string) (object.Revealed, error)
}

// patchingMasters are Masters that can send changes of the network as patches.
type patchingMasters interface {
	// WatchNetworkChanges works like WatchNetwork, but may deliver changes as WatchPatch and WatchPeers.
	WatchNetworkChanges(ctx context.Context, since uint64, each func(object.WatchEvent) error) error
}

// movingMasters are Masters that can choose among several masters.
type movingMasters interface {
	// MoveWatches ends the open watches, so that they resume at another master. It reports whether it has ended any.
	MoveWatches() bool
}
