package object

import (
	"fmt"
	"slices"
	"strings"
)

// DrainOutage is a workload that has too few ready pods once the drained nodes are shut down, an ingress that
// loses requests then, or the loss of the masters' majority.
type DrainOutage struct {
	Workload Ref `json:"workload,omitzero"` // zero if the client may not read it
	Ready    int `json:"ready"`             // the ready pods that remain
	Least    int `json:"least"`             // the ready pods that it needs
	// Majority says that Least is the majority of a stateful set without a disruption budget.
	Majority bool `json:"majority,omitempty"`
	// Silent are the nodes whose pods were not counted, because the nodes have not reported since the request.
	Silent []string `json:"silent,omitempty"`
	// NoNode means that Workload is an ingress, and that no other ingress node is ready.
	NoNode bool `json:"no_node,omitempty" older:"omit"`
	// InRotation means that Workload is an ingress, and that load balancers may still use the node. This ends by
	// itself during a drain.
	InRotation bool `json:"in_rotation,omitempty" older:"omit"`
	// Masters means that the node's machine runs a master that the majority needs. Ready, Least and Silent then
	// refer to masters, and Workload is zero.
	Masters bool `json:"masters,omitempty" older:"omit"`
	// Handover is set if Workload is a stateful set that keeps enough members, but no primary.
	Handover HandoverState `json:"handover,omitempty" older:"omit"`
}

// String describes the outage.
func (o DrainOutage) String() string {
	if o.InRotation {
		return "load balancers may still send requests to the node"
	}
	text := "a workload that you may not read"
	if o.NoNode {
		text = "an ingress that you may not read"
	}
	if !o.Workload.IsZero() {
		text = o.Workload.Namespace + "/" + o.Workload.Address()
	}
	switch {
	case o.Masters:
		text = fmt.Sprintf("the cluster would have %s, and needs %d for a majority", count(o.Ready, "working master"), o.Least)
	case o.NoNode:
		text += " would have no ingress node"
	case o.Handover != "":
		text += " " + o.Handover.describe()
	case o.Ready == 0:
		text += " would have no ready pod"
	case o.Majority:
		text += fmt.Sprintf(" would have %s, and needs %d for a majority", count(o.Ready, "ready member"), o.Least)
	default:
		text += fmt.Sprintf(" would have %s, and its disruption budget requires %d", count(o.Ready, "ready pod"), o.Least)
	}
	if len(o.Silent) > 0 {
		text += " (there is no heartbeat from " + strings.Join(o.Silent, ", ") + ")"
	}
	return text
}

// Transient reports whether the outage ends by itself during a drain. A drain waits for that even if outages are
// allowed, because accepting the outage of one workload must not fail the requests of others.
func (o DrainOutage) Transient() bool { return o.InRotation || o.Handover == HandoverPending }

// DrainOutages are ordered by workload.
type DrainOutages []DrainOutage

// String describes the first outages, and counts the others.
func (list DrainOutages) String() string {
	const most = 3
	var parts []string
	for _, o := range list[:min(len(list), most)] {
		parts = append(parts, o.String())
	}
	if len(list) > most {
		noun := "more workload"
		if slices.ContainsFunc(list[most:], func(o DrainOutage) bool { return o.NoNode }) {
			noun = "more outage"
		}
		parts = append(parts, "and "+count(len(list)-most, noun))
	}
	return strings.Join(parts, "; ")
}

// OutageAdvice says what to do about the outages of a drain.
const OutageAdvice = "Bring back or uncordon other nodes, make room on them, or run more pods. " + acceptOutage

const (
	acceptOutage   = "To accept the outage, add --allow-outage to berth node drain or berth apply."
	repairMasters  = "Bring back the other masters, or remove those that are gone for good: berth master remove NAME. "
	addIngressNode = "Bring back or uncordon another ingress node, or give a node the label " + LabelIngress + "=true and send the clients to it. "
	switchOver     = "Move the primary role with the program's own command, or uncordon the node and drain it again. "
)

// Advice says what to do about the outages.
func (list DrainOutages) Advice() string {
	advice := ""
	if slices.ContainsFunc(list, func(o DrainOutage) bool { return o.Masters }) {
		advice += repairMasters
	}
	if slices.ContainsFunc(list, func(o DrainOutage) bool { return o.NoNode }) {
		advice += addIngressNode
	}
	if slices.ContainsFunc(list, func(o DrainOutage) bool { return o.Handover == HandoverFailed }) {
		advice += switchOver
	}
	workloads := slices.ContainsFunc(list, func(o DrainOutage) bool { return !o.NoNode && !o.Masters && o.Handover != HandoverFailed })
	if workloads || advice == "" {
		return advice + OutageAdvice
	}
	return advice + acceptOutage
}

// Refusal returns the error for a drain that would cause the outages, or nil if there are none.
func (list DrainOutages) Refusal() error {
	if len(list) == 0 {
		return nil
	}
	return &Error{Code: CodeGuard, Message: "the drain would cause an outage: " + list.String(), Hint: list.Advice()}
}

// NodeOutages answers GET /v1/nodes/NAME/outages.
type NodeOutages struct {
	Outages DrainOutages `json:"outages"`
}
