package object

import "time"

// Report is what a node reports to the masters: POST /v1/nodes/{name}/report. It is also the
// node's heartbeat, so a node without news sends an empty one.
type Report struct {
	Node string `json:"node"`
	// Labels are given to the node when it reports for the first time; later
	// they belong to the people who change them.
	Labels map[string]string `json:"labels,omitempty"`
	Status *NodeStatus       `json:"status,omitempty"` // nil: as before
	Pods   []PodReport       `json:"pods,omitempty"`   // only those that changed
	// Volumes are those of the persistent volumes that the node looks after whose data has
	// changed, or on which it has carried out a task.
	Volumes []VolumeReport `json:"volumes,omitempty"`
	// Found is data on the node for which it knows no volume.
	Found []FoundVolume `json:"found,omitempty" older:"omit"`
	// Scanned repeats ReportAnswer.Scan. Found then has all data on the node.
	Scanned History `json:"scanned,omitempty" older:"omit"`
	// Applied is the newest index whose services, endpoints and ingresses the
	// node's proxies have applied: nothing new goes to a pod that had left by then. 0: it does
	// not proxy, and the masters need not wait for it.
	Applied uint64 `json:"applied,omitempty"`
	// Time is the node's clock when it sent the report.
	Time time.Time `json:"time,omitzero"`
	// Events are for people; each is reported once.
	Events []NodeEvent `json:"events,omitempty"`
	// Traffic is what the node's ingress has answered; nil: nothing, or it has none.
	Traffic *Traffic `json:"traffic,omitempty"`
	// Trust is the newest ReportAnswer.Trust that the credentials of all pods on the node have.
	Trust int `json:"trust,omitempty" older:"omit"`
	// Inventory is sent, together with Status, after an answer with Resync.
	Inventory *Inventory `json:"inventory,omitempty" older:"omit"`
	// Load is a new measurement, after an answer with Measure.
	Load *Load `json:"load,omitempty" older:"omit"`
	// Statistics has the samples that the masters have not received yet.
	Statistics *Statistics `json:"statistics,omitempty" older:"omit"`
	// Pulls are the image pulls whose status has changed.
	Pulls []ImagePullReport `json:"pulls,omitempty" older:"omit"`
}

// NodeEvent is something that happened on a node.
type NodeEvent struct {
	Reason  string `json:"reason"` // a word, such as rules_repaired
	Warning bool   `json:"warning,omitempty"`
	Message string `json:"message"`
	// Pod is the node's pod that the event is about; zero if it is about the node itself.
	Pod Ref `json:"pod,omitzero" older:"omit"`
}

// PodReport is the status of one incarnation of a pod. One that is meant for
// another incarnation (Meta.Created) or for a pod that is gone is passed over.
type PodReport struct {
	Ref     Ref       `json:"ref"`
	Created uint64    `json:"created"`
	Status  PodStatus `json:"status"`
}

// ReportAnswer acknowledges a Report: everything in it is durable.
type ReportAnswer struct {
	Index     uint64   `json:"index"`     // the state contains the report from this index on
	Heartbeat Duration `json:"heartbeat"` // how long to wait at most until the next report
	// Format is the cluster's: what came with later ones is not kept. A node that receives
	// a higher one than before reports everything again.
	Format int `json:"format,omitempty"`
	// Storage says that the node has persistent volumes to look after, or that there are volume
	// classes: it watches them from then on.
	Storage bool `json:"storage,omitempty"`
	// Masters are the addresses of all masters' APIs, host:port.
	Masters []string `json:"masters,omitempty"`
	// Trust is the version of the set of trusted CAs, once the CA has been rotated. The node renews
	// the credentials of pods that have an older one.
	Trust int `json:"trust,omitempty" older:"omit"`
	// Resync asks for the node's inventory, because the cluster was recovered from an older state.
	Resync bool `json:"resync,omitempty" older:"omit"`
	// Scan asks for all data on the node, because the state has been turned back. It is the new history.
	Scan History `json:"scan,omitempty" older:"omit"`
	// Measure asks for the node's Load in each LoadPeriod, because autoscaling needs it.
	Measure bool `json:"measure,omitempty" older:"omit"`
	// NetworkIndex is an index that the node's view of the network must reach. A node that stays below it is behind.
	NetworkIndex uint64 `json:"network_index,omitempty" older:"omit"`
}

// WatchOp is the operation of a line of a watch.
type WatchOp string

// The lines of a watch. Synced ends the objects that were there when the watch
// began; Bookmark only moves the index on.
const (
	WatchCreate   WatchOp = "create"
	WatchUpdate   WatchOp = "update"
	WatchDelete   WatchOp = "delete"
	WatchSynced   WatchOp = "synced"
	WatchBookmark WatchOp = "bookmark"
)

// WatchEvent is one line of GET /v1/watch. Object is absent in a delete, a
// synced and a bookmark.
type WatchEvent struct {
	Index  uint64  `json:"index"`
	Op     WatchOp `json:"op"`
	Ref    Ref     `json:"ref,omitzero"`
	Object Any     `json:"object,omitzero"`
	Error  *Error  `json:"error,omitempty"` // of WatchError

	Patch *EndpointsPatch `json:"patch,omitempty"` // of WatchPatch
	Peers *PeersPatch     `json:"peers,omitempty"` // of WatchPeers
}
