package machines

import (
	"net/netip"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Input is all that a plan depends on.
type Input struct {
	Config  Config
	Facts   map[string]Facts // by the name in the block; a machine without an entry is unreachable
	Cluster *Cluster         // nil if no leader answers
	Options Options
}

// Config is the evaluated configuration of a machines directory.
type Config struct {
	ClusterID string `json:"cluster_id,omitempty"` // empty until the directory is bound
	Version   string `json:"version"`
	Format    int    `json:"format,omitempty"` // of Version; 0 if the client does not know it
	// Founding has the flags of berth cluster create that the configuration sets, by name: "pods", "node-bits".
	Founding map[string]string `json:"founding,omitempty"`
	Machines []Machine         `json:"machines"`
	// APIFrom may reach Berth's ports besides members and pods. If it is nil, the ports are not guarded.
	APIFrom         []netip.Prefix `json:"api_from,omitzero"`
	SecurityUpdates bool           `json:"security_updates,omitempty"`
}

// Machine is one instance of a machine block.
type Machine struct {
	Name      string `json:"name"`
	SSH       string `json:"ssh"`
	HostKey   string `json:"host_key,omitempty"`
	Advertise string `json:"advertise,omitempty"`
	Roles     Roles  `json:"roles"` // without any, the machine is removed
	// Nil flags leave those that a person has set on the machine, whereas an empty list removes them.
	MasterFlags []string      `json:"master_flags,omitzero"`
	NodeFlags   []string      `json:"node_flags,omitzero"`
	Range       *object.Range `json:"range,omitempty"`
	Guarded     bool          `json:"-"` // the configuration has APIFrom
}

// Roles is a set of roles.
type Roles struct {
	Master  bool `json:"master,omitempty"`
	Node    bool `json:"node,omitempty"`
	Ingress bool `json:"ingress,omitempty"`
}

// Any reports whether the set has a role.
func (r Roles) Any() bool { return r != Roles{} }

// Names returns the roles as a configuration writes them.
func (r Roles) Names() []string {
	names := []string{}
	if r.Master {
		names = append(names, "master")
	}
	if r.Node {
		names = append(names, "node")
	}
	if r.Ingress {
		names = append(names, "ingress")
	}
	return names
}

func (r Roles) String() string { return strings.Join(r.Names(), ", ") }

// Facts is what a machine reports about itself.
type Facts struct {
	// Unreachable is the error if the machine did not answer. The other fields are then empty.
	Unreachable string
	// Problems refuse the plan: a rejected key or sudo password, a changed host key, an unsupported system, or a taken
	// port that a new role needs. The other fields may then be incomplete.
	Problems []Problem

	BootID       string // also identifies a machine that two blocks lead to
	RebootNeeded bool
	Arch         string   // as in GOARCH
	Packages     []string // the system packages that its desired roles need and that are missing

	Installed string // the version of the installed program; empty if there is none
	Format    int    // of the installed program; 0 if unknown
	Packaged  bool   // a package manager has installed it

	Previous       string // the version of the program that the last upgrade has kept
	PreviousFormat int

	ClusterID string // of the cluster whose credentials it has
	Name      string // in that cluster
	Advertise string // the host in its services' --advertise; empty if they choose it themselves
	Founder   bool   // its master is configured to create a cluster, and not to join one
	HasData   bool   // its node's data directory has the data of a volume

	Address string       // the host that it advertises, or will after its join
	MovedTo string       // its present address, if its master no longer answers at the advertised one
	Sources []netip.Addr // from which it may connect to other members
	Ports   Ports        // also of the roles that it lacks
	Opens   []uint16     // the ports that it would open as an ingress node
	Guard   *Guard       // nil if its ports are not guarded

	Updates  Updates
	Recovery Recovery

	Master, Node Service
	Mark         *Mark
}

// Problem is a reason why a machine cannot be used.
type Problem struct {
	Summary string // without the machine's name: "sudo rejected the password"
	Remedy  string // in full sentences
}

// Service is the state of a machine's master or node agent.
type Service struct {
	Configured bool // a create or join has begun, and no leave has finished
	Joined     bool // it has the credentials of a member

	Running  string   // the version of the process; empty if none runs
	Failed   bool     // it does not run because it exits with an error, and not because it was stopped
	Flags    []string // those in its environment file, without the ones that create and join write
	Declared bool     // Flags came from a machine block, and not from a person
	Stale    bool     // the process was started with other flags than the file has now
}

// Cluster is the leader's view. It must not come from a stale read.
type Cluster struct {
	ID        string
	Format    int
	Founding  map[string]string // the current values, with the keys of Config.Founding
	Masters   []object.Master
	Nodes     []Node
	Volumes   []Volume
	Restores  []Restore
	Workloads []Workload
	Ingresses int
	Sites     []string // the host names of the ingresses
	Direct    bool     // the network has no entrance, so visitors may connect to the nodes' own addresses
}

// Node is a member that runs pods.
type Node struct {
	Name       string
	Address    string     // host:port
	Source     netip.Addr // from which its requests reach the masters
	Condition  object.NodeCondition
	Message    string // why it is not ready
	Scheduling Scheduling
	Pods       int // those that a drain waits for

	Ingress      bool   // it has the label of ingress nodes
	IngressStack string // the stack whose node block sets that label, to either value
	Stack        string // the stack that has a node block for it

	// Silent means that its heartbeat is overdue. At a gate, it also means that it has not reported since the last step.
	Silent bool
	// Network says why its network test has not passed, or has not ended yet.
	Network string
}

// Scheduling says whether a node accepts pods.
type Scheduling string

// The values of Scheduling.
const (
	Schedulable Scheduling = "schedulable"
	Cordoned    Scheduling = "cordoned"
	Drained     Scheduling = "drained" // also while the drain is in progress
)

// Restore is a volume that has lost its data and does not have it back yet.
type Restore struct {
	Ref      object.Ref `json:"ref"`
	Obstacle string     `json:"obstacle,omitempty"` // empty while none is known
}

// Workload counts the pods of a deployment, stateful set or daemon set.
type Workload struct {
	Ref     object.Ref `json:"ref"`
	Ready   int        `json:"ready"`
	Desired int        `json:"desired"`
	// NoPrimary means that the members of a stateful set have a primary probe, and none passes it.
	NoPrimary bool `json:"no_primary,omitempty"`
	// CatchingUp counts the members of a stateful set that have been ready for less than its min_ready_time.
	CatchingUp int `json:"-"`
}

// The values of Options.Reboot that are not names.
const (
	RebootAll    = "all"
	RebootNeeded = "needed"
	RebootNone   = "none" // cancels the reboots that an interrupted apply has left
)

// Options are the flags of a plan.
type Options struct {
	Reboot  []string `json:"reboot,omitempty"`  // names, or the constants above
	Replace []string `json:"replace,omitempty"` // members whose machine has a new disk
	Lost    []string `json:"lost,omitempty"`    // members whose machine is off and stays off
	// DestroyData gives up the volumes of those members that have no source. The others are always restored.
	DestroyData bool `json:"destroy_data,omitempty"`
	// AllowDegraded replaces the baseline of an interrupted apply with the current health.
	AllowDegraded bool `json:"allow_degraded,omitempty"`
	// Recover is the store from which blank machines become the former cluster, and RecoverBackup an older backup in it.
	Recover       string `json:"recover,omitempty"`
	RecoverBackup string `json:"recover_backup,omitempty"`
}

// Mark is what an unfinished apply has to remember. It is a JSON file on each machine, which is replaced atomically and
// survives reboots. All but Restore is the same on all machines, so any one mark is enough to continue.
type Mark struct {
	// Serial is higher than that of the marks that the apply found. The mark with the highest one counts.
	Serial int `json:"serial"`
	// Reboots has the chosen machines with their boot IDs. A machine with another boot ID has been rebooted.
	Reboots  map[string]string `json:"reboots,omitempty"`
	Baseline Baseline          `json:"baseline"`
	// Pauses has what the forecast of each machine's drain has announced.
	Pauses map[string][]Pause `json:"pauses,omitempty"`
	// Restore is the state of this machine's node before the apply drained it. It is empty outside a drain.
	Restore Scheduling `json:"restore,omitempty"`
}

// Baseline is what was healthy before the first disruptive step. Gates do not wait for anything else.
type Baseline struct {
	Nodes     []string   `json:"nodes,omitempty"`    // that were ready
	Networks  []string   `json:"networks,omitempty"` // the nodes that passed their network test
	Workloads []Workload `json:"workloads,omitempty"`
}
