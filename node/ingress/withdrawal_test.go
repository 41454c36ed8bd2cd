package ingress

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// twoIngressNodes returns n1 and n2.
func twoIngressNodes(firstDrained, secondDrained bool) []*object.Node {
	node := func(name string, drained bool) *object.Node {
		return &object.Node{
			Meta: object.Meta{Kind: object.KindNode, Name: name, Labels: map[string]string{object.LabelIngress: "true"}},
			Spec: object.NodeSpec{Drain: drained}, Status: object.NodeStatus{Condition: object.NodeReady},
		}
	}
	return []*object.Node{node("n1", firstDrained), node("n2", secondDrained)}
}

func TestWithdrawalGivesBalancersTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Role
		network := &object.Network{Spec: object.NetworkSpec{DrainDelay: object.Duration(time.Minute)}}
		for _, step := range []struct {
			name                  string
			nodes                 []*object.Node
			seconds               time.Duration
			withdrawn, inRotation bool
		}{
			{"drained", twoIngressNodes(true, false), 59, true, true},
			{"after the delay", twoIngressNodes(true, false), 1, true, false},
			{"the last node", twoIngressNodes(true, true), 600, false, true},
			{"the other has just returned", twoIngressNodes(true, false), 59, false, true},
			{"balancers use the other", twoIngressNodes(true, false), 60, true, true},
			{"after both delays", twoIngressNodes(true, false), 1, true, false},
			{"uncordoned", twoIngressNodes(false, false), 0, false, true},
		} {
			r.withdrawal.observe(&object.NetworkView{Network: network, Nodes: step.nodes}, "n1", true)
			time.Sleep(step.seconds * time.Second)
			if r.Withdrawn() != step.withdrawn || r.InRotation() != step.inRotation {
				t.Errorf("%s: withdrawn %t, in rotation %t", step.name, r.Withdrawn(), r.InRotation())
			}
		}
	})
}

func TestDrainedNodeServesAndEndsConnections(t *testing.T) {
	w := newRoleWorld(t, false)
	w.service("web", map[string]string{"web-1-0": pod(t, "web-1-0")})
	w.ingress("shop", simple("", to("/", "web")))
	for _, drained := range []bool{false, true, false} {
		v := w.view()
		v.Nodes = twoIngressNodes(drained, false)
		if err := w.role.Apply(t.Context(), v); err != nil {
			t.Fatal(err)
		}
		res, err := w.client.Get("http://" + w.at)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != 200 || res.Close != drained {
			t.Errorf("drained %t: status %d, connection closed: %t", drained, res.StatusCode, res.Close)
		}
	}
}

type slowSecrets struct{ Secrets }

func (s slowSecrets) IngressSecrets(ctx context.Context, namespace, name string) (object.IngressSecrets, error) {
	time.Sleep(time.Second)
	return s.Secrets.IngressSecrets(ctx, namespace, name)
}

func TestServerOpensWithItsCertificates(t *testing.T) {
	w := newWorld(t)
	w.service("web", nil)
	w.ingress("shop", secureSpec("shop.example", "tls", true, to("/", "web")))
	w.reads("shop", "tls", newAuthority(t).issue(t, "shop.example"))
	synctest.Test(t, func(t *testing.T) {
		s, err := open(Config{Dir: t.TempDir(), Secrets: slowSecrets{w.secrets}}, w.view())
		if err != nil {
			t.Fatal(err)
		}
		defer s.Purge()
		if lacks := s.Lacks(); len(lacks) > 0 {
			t.Errorf("the server is open, but %q", lacks)
		}
	})
}
