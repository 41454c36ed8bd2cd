package agent

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// Config configures an Agent. Node, Dir, Masters and the tools from Runtime to Prober are required.
type Config struct {
	Node   string            // name of the node
	Dir    string            // data directory of the agent: the checkpoint and the pods' files in /etc
	Labels map[string]string // for the node's first registration
	// Status describes the node (see Machine); the agent adds the condition.
	Status object.NodeStatus

	Masters   Masters
	Runtime   Runtime
	Sandboxes Sandboxes
	Network   Network
	Volumes   Volumes
	Storage   Storage // nil: pods with persistent volumes cannot run here
	Backups   Backups // nil: volumes here cannot be backed up
	Moves     Moves   // nil: volumes cannot move to or from this node
	// NodeTLS returns the configuration for a connection to another node. Moves needs it.
	NodeTLS func(node string) *tls.Config
	// Imports and ImageSources let the node keep and fetch imported images. They need each other and NodeTLS. Optional.
	Imports      Imports
	ImageSources ImageSources
	// Identities issues the certificates of pods; nil: pods with an identity cannot run here.
	Identities Identities
	Prober     Prober
	Firewall   Firewall  // optional
	HostPorts  HostPorts // nil: pods with host ports cannot run here
	// Devices lists the machine's devices; it may return some together with an error. If nil, the node has none.
	Devices func() (container.Devices, error)
	// LeaveTime is how long a pod's stop signal waits at most for all nodes to stop sending it new
	// requests; default 1 s. For a stop that the masters request, the limit is at least timing.LeaveWait.
	LeaveTime time.Duration
	// Connections returns the number of open connections to the network namespace at a path. If
	// nil, pods are stopped without waiting for open connections.
	Connections func(path string) (int, error)
	// Listeners returns the TCP addresses on which that namespace listens, to explain a failing probe. Optional.
	Listeners func(path string) ([]netip.AddrPort, error)
	// Guard applies network policies to pods; usually it is also one of the Tools. Without it the
	// node enforces no network policies.
	Guard Guard
	// Traffic returns what the node's ingress has answered since its start, by replica set; nil if
	// there is no ingress.
	Traffic func() []object.SetTraffic
	// Visited announces the first request of a quiet set. The agent then reports Traffic at once, because a check with an
	// idle interval can end before the next heartbeat. Optional.
	Visited <-chan struct{}
	// Requests returns the same counters by replica set and by ingress, for the statistics. Optional.
	Requests func() map[object.Ref]object.Sample
	// Paths returns the requests of the ingress by path since its last call, for alarms. Optional.
	Paths func() []object.PathSample
	// AccessLogs is the directory with the access logs of the ingress. Optional.
	AccessLogs string
	// Tools apply the cluster's network on this node, in this order. Without any, the node is not
	// part of the cluster's network.
	Tools []NamedTool
	// NetworkStatus returns the state of the paths to other nodes. Optional.
	NetworkStatus func() object.NodeNetwork
	// CompleteUsage adds to each measurement of the node. Optional.
	CompleteUsage func(*object.NodeUsage)
	// Disturbed receives an element when another program may have removed packet rules; the agent
	// then checks all of them at once. Optional.
	Disturbed <-chan struct{}

	// Check adds a condition for the node to be ready, besides those that the agent checks itself
	// (containers can be started, the disk has space). Optional.
	Check func() error
	// Limiter protects the machine from its pods. Without it, pods are evicted only for their empty directories.
	Limiter Limiter
	// MinDisk is the free disk space in bytes below which the node is not ready and evicts pods; default 256 MiB.
	MinDisk int64
	// Resolver returns the address of the node's own DNS server, which resolves the cluster's
	// names; it is called for each pod. If nil or the zero Addr, there is none.
	Resolver  func() netip.Addr
	Resolvers []string // DNS servers for pods if there is no Resolver; default: those of the machine
	Parallel  int      // limit for pods being set up and containers being started at once; default 4

	// Listener and TLS are for the node's API; without a Listener there is none.
	Listener net.Listener
	TLS      *tls.Config
	// Metrics has the metrics of the tools, served together with those of the agent. Optional.
	Metrics prometheus.Gatherer

	Logger *slog.Logger // default: discard
}
