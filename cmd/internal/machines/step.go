package machines

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Plan is the result of Make.
type Plan struct {
	ClusterID string `json:"cluster_id,omitempty"` // empty if the plan creates the cluster
	Version   string `json:"version"`
	Machines  int    `json:"machines"` // how many have a role in the configuration
	// Unreachable are the members that could not be compared with the configuration.
	Unreachable []string `json:"unreachable,omitempty"`

	// Steps run in order, and the first failure stops the apply. A refused plan has none.
	Steps []Step `json:"steps"`
	// Deferred are the steps that have to wait for an unreachable machine. The apply fails after Steps if there are any.
	Deferred []Step `json:"deferred,omitempty"`
	// Partial means that the steps only start masters or make them reachable. The rest can be planned afterward.
	Partial bool `json:"partial,omitempty"`
	// OpenPorts means that the configuration could guard Berth's ports, and does not.
	OpenPorts bool `json:"open_ports,omitempty"`
	// Mark is what StepMark writes. Its baseline is that of all gates.
	Mark Mark `json:"mark"`

	Warnings object.Diagnostics `json:"warnings,omitempty"`
	Refusals object.Diagnostics `json:"refusals,omitempty"`

	// announced has the pauses of an interrupted apply, while its unfinished step distorts new forecasts.
	announced map[string][]Pause
}

// Empty reports whether the machines match the configuration.
func (p *Plan) Empty() bool { return len(p.Steps)+len(p.Deferred)+len(p.Refusals) == 0 }

// Kind says what a step does. Each step can be repeated, also after it was interrupted.
type Kind string

// The kinds of steps. A step that has a Version first makes that version the installed program, if it is not yet.
const (
	// StepInstall installs Packages. Unlike other steps, it only uploads and verifies its Version: it neither replaces
	// the program of a member nor restarts anything. Consecutive steps of this kind may run in parallel.
	StepInstall Kind = "install"
	// StepCreate creates the cluster on the machine with Roles and the block's flags, and waits for the members.
	StepCreate Kind = "create"
	// StepJoin adds Roles to the machine through any live master, with the block's flags. It waits until the master
	// votes and the node is ready. It does not restart the service of a role that the machine has already.
	StepJoin Kind = "join"
	// StepStart writes Flags unless they are nil, and enables and starts the service of its one role. It does not use the
	// API, which may need further masters.
	StepStart Kind = "start"
	// StepRestart writes Flags unless they are nil, and restarts the service of its one role. Pods keep running.
	StepRestart Kind = "restart"
	// StepSnapshot saves a snapshot of the cluster's state. It has no machine.
	StepSnapshot Kind = "snapshot"
	// StepIngress gives the node the label of ingress nodes if Roles.Ingress is set, and otherwise takes it away.
	StepIngress Kind = "ingress"

	// StepGuard writes Guard with its rules, or removes both if it is nil.
	StepGuard Kind = "guard"
	// StepTestPaths fails if Paths has Obstacles. It has no machine, and leaves nothing behind.
	StepTestPaths Kind = "test_paths"
	// StepUpdates installs Packages, and turns on security updates and a time service.
	StepUpdates Kind = "updates"
	// StepReaddress restarts the services of the cluster's only member with Address.
	StepReaddress Kind = "readdress"
	// StepAwaitDNS waits while one of Sites resolves to the machine.
	StepAwaitDNS Kind = "await_dns"
	// StepRecover makes the machine the only master of the cluster in Store, without any node.
	StepRecover Kind = "recover"
	// StepFinishRecovery waits for the volumes and pods, spreads the pods, and clears the machine's Recovery.
	StepFinishRecovery Kind = "finish_recovery"

	// StepMark writes Plan.Mark to each of Machines, and keeps the Restore of a mark that is there.
	StepMark Kind = "mark"
	// StepUnmark deletes the mark of each of Machines.
	StepUnmark Kind = "unmark"
	// StepDrain first records the node's current Scheduling as Restore in the machine's mark, unless that is set. It then
	// drains the node, and waits until it is safe to shut down and load balancers have left it.
	StepDrain Kind = "drain"
	// StepCordon records Restore like StepDrain, and then cordons the node.
	StepCordon Kind = "cordon"
	// StepReboot reboots the machine if it still has BootID, and waits for another boot ID.
	StepReboot Kind = "reboot"
	// StepUncordon returns the node, if it exists, to the Restore of the machine's mark, and then clears Restore. For
	// Cordoned it ends the drain and keeps the cordon, and for Drained it leaves the node as it is.
	StepUncordon Kind = "uncordon"
	// StepRebalance spreads the pods over the nodes again after reboots. It has no machine.
	StepRebalance Kind = "rebalance"

	// StepStop stops and disables the service of its one role.
	StepStop Kind = "stop"
	// StepRemove removes the member of its one role through the API, without using the machine. A node is removed as with
	// --off --force. Those of Volumes that have an Origin are restored, and the others are given up. The step must fail if
	// the node has a volume that is not listed, or if a listed source no longer exists.
	StepRemove Kind = "remove"
	// StepLeave stops the services of Roles, with the pods of a node, and deletes their credentials and configuration.
	// It keeps the other role, the mark and the data of volumes, and does not use the API.
	StepLeave Kind = "leave"
)

// Gate says how much must be healthy at a point of the apply.
type Gate string

// The gates. The empty one is always open.
const (
	GateLeader  Gate = "leader"  // a leader
	GateRemoved Gate = "removed" // a leader that does not list the roles of the step's machine
	GateMember  Gate = "member"  // a leader, and the roles of the step's machine
	GateMasters Gate = "masters" // all masters
	GateAll     Gate = "all"     // all masters, and the nodes and workloads of the baseline
)

// Step is one action of an apply.
type Step struct {
	Kind     Kind     `json:"kind"`
	Machine  string   `json:"machine,omitempty"`
	Machines []string `json:"machines,omitempty"` // of StepMark and StepUnmark
	Roles    Roles    `json:"roles,omitzero"`
	Reason   string   `json:"reason,omitempty"` // for the reader, if the configuration does not explain the step

	Before Gate `json:"gate_before,omitempty"`
	After  Gate `json:"gate_after,omitempty"`

	Version     string   `json:"version,omitempty"`
	FromVersion string   `json:"from_version,omitempty"` // set if the step changes the version of a service
	Flags       []string `json:"flags,omitzero"`
	FromFlags   []string `json:"from_flags,omitempty"`
	Packages    []string `json:"packages,omitempty"`
	BootID      string   `json:"boot_id,omitempty"`      // also ties the approval of a creation or replacement to one boot
	MoveVolumes bool     `json:"move_volumes,omitempty"` // of StepDrain
	StaysUp     bool     `json:"stays_up,omitempty"`     // no shutdown follows StepDrain, so the pods that cannot move keep running
	Volumes     []Volume `json:"volumes,omitempty"`      // that StepDrain moves, or that StepRemove restores or gives up

	Address     string   `json:"address,omitempty"` // that the machine will advertise
	FromAddress string   `json:"from_address,omitempty"`
	NetworkMode string   `json:"network_mode,omitempty"` // of StepCreate
	Opens       []uint16 `json:"opens,omitempty"`        // the ports of a new ingress node
	Guard       *Guard   `json:"guard,omitempty"`
	Paths       []Path   `json:"paths,omitempty"`
	Sites       []string `json:"sites,omitempty"`
	Store       string   `json:"store,omitempty"`

	// RaisesFormat means that the masters may raise the cluster's format after the step, which is irreversible.
	RaisesFormat bool   `json:"raises_format,omitempty"`
	Impact       Impact `json:"impact,omitzero"`
}

// String returns the step as an instruction, such as "restart the master of a".
func (s *Step) String() string {
	switch s.Kind {
	case StepInstall:
		return "prepare " + s.Machine
	case StepCreate:
		return "create the cluster on " + s.Machine
	case StepJoin:
		return "join " + s.Machine + " as " + s.Roles.String()
	case StepStart, StepRestart, StepStop:
		return string(s.Kind) + " the " + s.Service() + " of " + s.Machine
	case StepSnapshot:
		return "save a snapshot"
	case StepIngress:
		if s.Roles.Ingress {
			return "serve ingresses on " + s.Machine
		}
		return "stop serving ingresses on " + s.Machine
	case StepGuard:
		return "update the firewall rules of " + s.Machine
	case StepTestPaths:
		return "test the network between the machines"
	case StepUpdates:
		return "turn on security updates and a time service on " + s.Machine
	case StepReaddress:
		return "change the address of " + s.Machine
	case StepAwaitDNS:
		return "wait until no DNS record of a site leads to " + s.Machine
	case StepRecover:
		return "recover the cluster on " + s.Machine
	case StepFinishRecovery:
		return "wait for the volumes and pods of the recovered cluster"
	case StepRebalance:
		return "rebalance the pods"
	case StepMark:
		return "record the apply on the machines"
	case StepUnmark:
		return "delete the record of the apply on " + strings.Join(s.Machines, ", ")
	case StepRemove:
		return "remove the " + s.Roles.String() + " " + s.Machine
	case StepLeave:
		return "delete the " + s.Roles.String() + " credentials of " + s.Machine
	}
	return string(s.Kind) + " " + s.Machine
}

// Service names the service of a step that has one role.
func (s *Step) Service() string {
	if s.Roles.Master {
		return "master"
	}
	return "agent"
}

// Impact is what clients see during a step. The zero value means nothing.
type Impact struct {
	API     bool `json:"api_unavailable,omitempty"` // the other masters are no majority
	Address bool `json:"address_fails,omitempty"`   // requests to the machine's own address fail
	Ingress bool `json:"ingress_down,omitempty"`    // no other node serves ingresses
	AllPods bool `json:"all_pods_stop,omitempty"`   // no other node can take the pods
	Sockets bool `json:"sockets_pause,omitempty"`   // the agent is too old to hand over its ingress and DNS
	Direct  bool `json:"no_entrance,omitempty"`     // no load balancer is known that would avoid the address

	// The remaining fields come from the forecast of a drain.
	Forecast bool    `json:"forecast,omitempty"`         // there is one
	Grows    bool    `json:"nodes_join_first,omitempty"` // it lacks nodes that join before the drain
	Moved    int     `json:"pods_moved,omitempty"`
	Pauses   []Pause `json:"pauses,omitempty"`
	// Switchovers happen if the machine has a primary by then. They need no acceptance.
	Switchovers []Pause `json:"switchovers,omitempty"`
}

// Pause is a time in which a workload or service is below its minimum availability, or a volume has no pod.
type Pause struct {
	Ref   object.Ref      `json:"ref"`
	Ready int             `json:"ready,omitempty"` // the pods that remain
	For   object.Duration `json:"for,omitempty"`   // 0 means until the node is back or the volume has moved
}
