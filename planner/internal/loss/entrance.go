package loss

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// entranceTime is how long a floating address or a load balancer is assumed to take to leave a lost node.
const entranceTime = 10 * time.Second

const declareEntrance = "Use a load balancer or berth init --with floating-address, and declare it as the entrance in the network block."

// ofEntrance returns whether requests from outside still reach an ingress node.
func (s *scenario) ofEntrance() object.LossVerdict {
	var lost *object.Node
	var others []*object.Node
	for n := range state.All[*object.Node](s.State, object.KindNode) {
		switch {
		case !n.ListensForIngress() || isDown(n):
		case slices.Contains(s.nodes, n.Name):
			lost = n
		default:
			others = append(others, n)
		}
	}
	addNode := fmt.Sprintf("Give a working node on another machine the label %q, and declare an entrance in the network block.", object.LabelIngress)
	switch {
	case lost == nil && len(others) > 0:
		return unaffected
	case lost == nil:
		return needsPerson("there is no working ingress node", addNode)
	case !slices.ContainsFunc(others, func(n *object.Node) bool { return n.TakesOverIngress(lost) }):
		return needsPerson("no ingress node is left", addNode)
	}
	network, ok := state.Find[*object.Network](s.State, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName})
	if !ok || len(network.Spec.Entrance) == 0 {
		return needsPerson("no entrance is declared, so clients of the machine's own address fail", declareEntrance)
	}
	if i := slices.IndexFunc(network.Spec.Entrance, s.isAddressOfLostNode); i >= 0 {
		return needsPerson("the entrance "+network.Spec.Entrance[i]+" is the machine's own address", declareEntrance)
	}
	for in := range s.State.List(object.KindIngress) {
		s.assume(in.Ref(), "Clients use the entrance, and it leaves a lost node within %s.", entranceTime)
	}
	return backAfter(entranceTime, "the entrance moves to another ingress node", "")
}

// isAddressOfLostNode reports whether a node of the power cut advertises an IP address or a host name, at any port.
func (s *scenario) isAddressOfLostNode(host string) bool {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return slices.ContainsFunc(s.nodes, func(name string) bool {
		n, ok := state.Find[*object.Node](s.State, object.Ref{Kind: object.KindNode, Name: name})
		return ok && strings.HasPrefix(n.Status.Address, host+":")
	})
}
