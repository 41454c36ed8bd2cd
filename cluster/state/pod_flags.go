package state

import (
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// PodFlags are the properties by which a PodSet counts and finds pods.
type PodFlags uint16

// Each pod is either PodReady or PodUnready, and exactly one of PodLive, PodEnded, PodStopping,
// PodWithdrawn and PodStopped.
const (
	PodLive      PodFlags = 1 << iota // it has not ended, and was not requested to stop
	PodEnded                          // it has ended without a request to stop
	PodStopping                       // it was requested to stop, has a node, and has not ended
	PodWithdrawn                      // it was requested to stop before it had a node, and has not ended
	PodStopped                        // it was requested to stop, and has ended
	PodReady                          // it is live and ready
	PodUnready                        // it is not both live and ready
	PodUnbound                        // it is live and has no node
	PodConfined                       // it is unbound, and only some nodes may take it
	PodLeaving                        // it is live, and Snapshot.Leaving holds
	PodStaying                        // it is live and not leaving
	PodFailing                        // it was not requested to stop, and object.Pod.Failing holds
	PodCharged                        // it counts towards the quota of its namespace; see Snapshot.UsageIn

	podIrregular // a live pod whose node is unheard, or a live member whose node evicts pods or whose name is not that of its number
	nodeWanted   // not a pod, but a node that should have one of a daemon set
	nodeReady    // such a node that takes pods

	podFlagCount = iota

	// AnyPod matches every pod.
	AnyPod = PodReady | PodUnready
)

// position returns the number of the lowest flag.
func (f PodFlags) position() int { return bits.TrailingZeros16(uint16(f)) }

// nodeFacts are all that the flags of a pod depend on in its node. When they change, Apply indexes the
// node's pods again.
type nodeFacts struct {
	drained, evicts bool
	unheard         bool // it is silent or lost, or the states of its pods are older than a recovery
}

// factsOf returns the facts of a node, which may be nil.
func factsOf(n *object.Node) nodeFacts {
	if n == nil {
		return nodeFacts{}
	}
	evicts := slices.ContainsFunc(n.Spec.Taints, func(t object.Taint) bool { return t.Effect == "no_execute" })
	unheard := n.Status.Condition == object.NodeLost || !n.Status.SilentSince.IsZero() || n.Status.Resync != ""
	return nodeFacts{drained: n.Spec.Drain, evicts: evicts, unheard: unheard}
}

func (v *Snapshot) factsFor(p *object.Pod) nodeFacts {
	if p.Spec.Node == "" {
		return nodeFacts{}
	}
	n, _ := Find[*object.Node](v, nodeRef(p.Spec.Node))
	return factsOf(n)
}

// Leaving reports whether a pod is to be moved, or its node is being drained. A pod whose data is on
// its node stays there.
func (v *Snapshot) Leaving(p *object.Pod) bool { return leaves(p, v.factsFor(p)) }

func leaves(p *object.Pod, node nodeFacts) bool {
	return p.Spec.Node != "" && (p.Spec.Move || node.drained) && !p.Tied()
}

// flagsOf returns the flags of a pod.
func (v *Snapshot) flagsOf(p *object.Pod) PodFlags {
	var flags PodFlags
	add := func(f PodFlags, holds bool) {
		if holds {
			flags |= f
		}
	}
	add(PodCharged, admittedUsage(p).Pods > 0)
	ended := p.Terminal()
	switch {
	case !p.Spec.Stop:
	case ended:
		return flags | PodStopped | PodUnready
	case p.Spec.Node == "":
		return flags | PodWithdrawn | PodUnready
	default:
		return flags | PodStopping | PodUnready
	}
	_, failing := p.Failing()
	add(PodFailing, failing)
	if ended {
		return flags | PodEnded | PodUnready
	}
	node := v.factsFor(p)
	add(PodReady, p.Status.Ready)
	add(PodUnready, !p.Status.Ready)
	add(PodUnbound, p.Spec.Node == "")
	add(PodConfined, p.Spec.Node == "" && p.Spec.Within != nil)
	add(PodLeaving, leaves(p, node))
	add(PodStaying, flags&PodLeaving == 0)
	add(podIrregular, p.Owner.Kind == object.KindStatefulSet && (node.evicts || !isNamedByOrdinal(p)))
	add(podIrregular, node.unheard && !p.Owner.Kind.PerNode())
	return flags | PodLive
}

// isNamedByOrdinal reports whether the name of a pod is OWNER-ORDINAL.
func isNamedByOrdinal(p *object.Pod) bool {
	rest, ok := strings.CutPrefix(p.Name, p.Owner.Name)
	return ok && rest == "-"+strconv.Itoa(p.Spec.Ordinal)
}

// daemonFlags returns the flags of a node in the tree of a daemon set, or 0 if it should have no pod.
// The node and the set's filter may be nil.
func daemonFlags(n *object.Node, fits func(*object.Node) bool) PodFlags {
	switch {
	case n == nil || fits == nil || n.Status.Condition == object.NodeLost || !fits(n):
		return 0
	case n.Status.Condition == object.NodeReady:
		return nodeWanted | nodeReady
	}
	return nodeWanted
}
