package api_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestDrainedIngressNodeWaitsOnlyIfAnotherTakesOver(t *testing.T) {
	w := newWorld(t, "m1")
	addNode := func(name string, drained bool) {
		n := readyNode(name, "127.0.0.1:1")
		n.Labels = map[string]string{object.LabelIngress: "true"}
		n.Spec.Drain = drained
		n.Status.Network.InRotation = true
		w.write(n)
	}
	expect := func(want string) {
		t.Helper()
		if got, err := w.admin().Outages(t.Context(), "n1"); err != nil || got.String() != want {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
	addNode("n1", true)
	expect("")
	w.write(&object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "default", Name: "shop"}})
	addNode("n2", true)
	expect("default/ingress.shop would have no ingress node")
	addNode("n3", false)
	expect("load balancers may still send requests to the node")
}
