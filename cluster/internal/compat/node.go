package compat

import (
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// networkKinds are the kinds that every node applies.
var networkKinds = []object.Kind{object.KindNetwork, object.KindService, object.KindIngress, object.KindNetworkPolicy}

// AppliedEverywhere reports whether every node applies the objects of a kind.
func AppliedEverywhere(k object.Kind) bool { return slices.Contains(networkKinds, k) }

// CheckNodes returns an error for an object that every node applies if some node would apply only a
// part of it.
func CheckNodes(v *state.Snapshot, o object.Object) error {
	if !AppliedEverywhere(o.Ref().Kind) {
		return nil
	}
	need := needsOf(o)
	if need.Format == 1 {
		return nil
	}
	var older []string
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Format() < need.Format {
			older = append(older, n.Name)
		}
	}
	if len(older) == 0 {
		return nil
	}
	const most = 10
	names := strings.Join(older[:min(len(older), most)], ", ")
	if more := len(older) - most; more > 0 {
		names += " and " + strconv.Itoa(more) + " more"
	}
	e := object.Errorf(object.CodeInvalid, o.Ref(), "%s is new in format %d, and these nodes run an older release: %s", need.What, need.Format, names)
	e.Hint = "Every node applies a " + string(o.Ref().Kind) + ". Upgrade these nodes first, or delete those that are gone; see berth node list."
	return e
}

// CheckJoin refuses a node whose format does not know the cluster's network. It could not start, and would block
// every change of the network.
func CheckJoin(v *state.Snapshot, format int) error {
	for n := range v.List(object.KindNetwork) {
		if need := needsOf(n); need.Format > format {
			e := object.Errorf(object.CodeInvalid, n.Ref(), "has %s, which is new in format %d, and this machine runs an older release", need.What, need.Format)
			e.Hint = "Install the masters' release here, and join again with the same token."
			return e
		}
	}
	return nil
}

// needsOf returns the format that is needed to apply an object, whatever its status and history
// contain.
func needsOf(o object.Object) object.Need {
	need := object.Need{Format: o.Ref().Kind.Since(), What: "kind " + string(o.Ref().Kind)}
	if n := object.Needs(o.SpecPtr()); n.Format > need.Format {
		return n
	}
	return need
}

// olderNode is the start of the message of a node that is not ready because of its release.
const olderNode = "runs an older release of Berth: "

// Missing returns what an older node would have to apply and does not know, or "". A node
// never applies only a part of its objects, so it gets no pods until the object is gone or the node
// is upgraded. format is the node's, and current is the one that every master knows.
func Missing(v *state.Snapshot, node string, format, current int) string {
	if format >= min(current, object.Format) {
		return "" // nothing newer can be stored
	}
	ref, need := object.Ref{}, object.Need{Format: 1}
	for _, k := range networkKinds {
		for o := range v.List(k) {
			if n := needsOf(o); n.Format > need.Format {
				ref, need = o.Ref(), n
			}
		}
	}
	for p := range v.PodsOn(node) {
		if n := podNeeds(v, p); !p.Terminal() && n.Format > need.Format {
			ref, need = p.Ref(), n
		}
	}
	if need.Format <= format {
		return ""
	}
	return olderNode + ref.String() + " has " + need.What + ", which is new in format " + strconv.Itoa(need.Format) +
		", and the node knows format " + strconv.Itoa(format) + "; install the masters' release there"
}

func podNeeds(v *state.Snapshot, p *object.Pod) object.Need {
	need := object.Needs(&p.Spec)
	if n := object.Needs(v.Template(p)); n.Format > need.Format {
		return n
	}
	return need
}

// SetCondition sets the condition of a node that lacks a format. Older nodes repeat their status
// only when it changes, so it runs for each heartbeat of a node that lacked one: the node is ready
// again as soon as it lacks nothing.
func SetCondition(v *state.Snapshot, node string, format, current int, r *object.Report) {
	status := r.Status
	if status == nil {
		n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node})
		if !ok || n.Status.Condition != object.NodeNotReady || !strings.HasPrefix(n.Status.Message, olderNode) {
			return
		}
		status = &n.Status
	}
	rated := *status
	if strings.HasPrefix(rated.Message, olderNode) { // it was ready but for that
		rated.Condition, rated.Message = object.NodeReady, ""
	}
	if lack := Missing(v, node, format, current); lack != "" && (rated.Condition == object.NodeReady || rated.Condition == "") {
		rated.Condition, rated.Message = object.NodeNotReady, lack
	}
	if rated.Condition != status.Condition || rated.Message != status.Message {
		r.Status = &rated
	}
}

// Exceeds reports whether an object gives a node something to apply that its format does not know.
func Exceeds(v *state.Snapshot, o object.Object, format int) bool {
	if p, ok := o.(*object.Pod); ok {
		return podNeeds(v, p).Format > format
	}
	return AppliedEverywhere(o.Ref().Kind) && needsOf(o).Format > format
}
