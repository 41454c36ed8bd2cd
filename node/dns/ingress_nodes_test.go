package dns

import (
	"testing"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

func TestIngressNodesIncludeLostOnes(t *testing.T) {
	labeled := object.Meta{Labels: map[string]string{object.LabelIngress: "true"}}
	z, _ := emptyZone().next(&object.NetworkView{Network: &object.Network{}, Nodes: []*object.Node{
		{Meta: labeled, Status: object.NodeStatus{Address: "192.0.2.1:7410", Condition: object.NodeReady}},
		{Meta: labeled, Status: object.NodeStatus{Address: "192.0.2.2:7410", Condition: object.NodeLost}},
		{Meta: labeled},
		{Status: object.NodeStatus{Address: "192.0.2.4:7410", Condition: object.NodeReady}},
	}})
	const name = "ingress-nodes.cluster.local."
	r, _ := z.lookup(name, dns.TypeA, nil)
	if got := brief(&dns.Msg{Answer: r.answer}); got != "NOERROR | A 192.0.2.1 | A 192.0.2.2" {
		t.Error(got)
	}
	if r, _ := emptyZone().lookup(name, dns.TypeA, nil); r.rcode != dns.RcodeServerFailure {
		t.Errorf("before the first view, the answer is %s", dns.RcodeToString[r.rcode])
	}
}
