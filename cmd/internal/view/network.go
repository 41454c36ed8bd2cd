package view

import (
	"strings"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// nodeNetwork says how a node sends the packets of pods.
func nodeNetwork(n *object.Node) string {
	status := n.Status.Network
	text := status.Mode
	if status.Userspace && status.Mode == "wireguard" {
		text += " (userspace)"
	}
	if status.Switching {
		text = "switching to " + text
	}
	return text
}

// networkAccess says which other machines can connect to pods and services.
func networkAccess(n *object.Network) string {
	switch {
	case n.Spec.Access != "closed":
		return "open to other machines"
	case len(n.Spec.AllowFrom) > 0:
		return "closed except to " + strings.Join(n.Spec.AllowFrom, ", ")
	}
	return "closed to other machines"
}

// NetworkProblems returns the reports of the first nodes of a list that have one.
func NetworkProblems(list []object.Object) (texts []string) {
	const most = 5
	for _, x := range list {
		if n, ok := x.(*object.Node); ok && len(texts) < most && monitor.NetworkProblem(n) != "" {
			texts = append(texts, "Node "+n.Name+" reports that "+display.OneLine(n.Status.Network.Problem))
		}
	}
	return texts
}
