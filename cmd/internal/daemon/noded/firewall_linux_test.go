package noded

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/network"
)

func TestIngressPorts(t *testing.T) {
	got := ingressPorts([]string{":80", "192.0.2.7:8080", "[::]:81", "[2001:db8::7]:82"}, []string{":https", "nonsense"})
	if want := "[0.0.0.0:80 192.0.2.7:8080 0.0.0.0:81 [2001:db8::7]:82 0.0.0.0:443]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// TestFirewallIsOpenForIngressesOfIngressNodes: the ports of an ingress are nobody's elsewhere.
func TestFirewallIsOpenForIngressesOfIngressNodes(t *testing.T) {
	node := func(name, label string) *object.Node {
		return &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name, Labels: map[string]string{object.LabelIngress: label}}}
	}
	ports := ingressPorts([]string{":80"})
	for _, c := range []struct {
		label  string
		always bool
		open   bool
	}{{"true", false, true}, {"false", false, false}, {"", false, false}, {"", true, true}} {
		f := &nodeFirewall{node: "n1", ports: ports, always: c.always, view: &object.NetworkView{
			Network: &object.Network{Spec: object.NetworkSpec{Pods: "10.78.0.0/16"}}, Nodes: []*object.Node{node("n0", "true"), node("n1", c.label)}}}
		pods, open, _ := f.needs()
		if pods.String() != "10.78.0.0/16" || slices.Equal(open, ports) != c.open {
			t.Errorf("label %q, --ingress %v: pods %s, ports %v", c.label, c.always, pods, open)
		}
	}
}

func TestWhatAFirewallBlocksIsSaid(t *testing.T) {
	if err := describeBlocked(network.Blocked{}, "10.78.0.0/16"); err != nil {
		t.Errorf("nothing is blocked: %v", err)
	}
	for _, c := range []struct {
		blocked    network.Blocked
		has, lacks string
	}{
		{network.Blocked{Names: true}, "nft insert rule inet filter input ip saddr 10.78.0.0/16 accept", "forward"},
		{network.Blocked{Forward: true}, "nft insert rule inet filter forward ip daddr 10.78.0.0/16 accept", "input"},
		{network.Blocked{Names: true, Forward: true}, "pods cannot reach this node's DNS server, and packets from other nodes do not reach its pods", "\n"},
	} {
		err := describeBlocked(c.blocked, "10.78.0.0/16")
		if err == nil || !strings.Contains(err.Error(), c.has) || strings.Contains(err.Error(), c.lacks) {
			t.Errorf("%+v: %v", c.blocked, err)
		}
	}
}
