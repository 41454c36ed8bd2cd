package network

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestAllPortsOfEndpoints(t *testing.T) {
	for name, c := range map[string]struct{ now, before, hostNetwork, want bool }{
		"declared ports": {},
		"all ports":      {now: true, want: true},
		"in transition":  {before: true, want: true},
		"host network":   {now: true, hostNetwork: true},
	} {
		svc := virtual("db", "cluster")
		svc.Spec.AllPorts, svc.Status.Versions = c.now, []object.ServiceVersion{{AllPorts: c.before}}
		template := &object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: "default", Name: "t"}, Spec: object.PodTemplate{HostNetwork: c.hostNetwork}}
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "db", Labels: svc.Spec.Selector}}
		p.Spec.Node, p.Spec.Template, p.Status.Ready, p.Status.Address = "n1", "t", true, "10.78.0.2"
		r, err := Endpoints{}.Reconcile(state.Load(1, []object.Object{svc, template, p}).Snapshot(), svc.Ref(), time.Unix(0, 0))
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Changes.Changes[0].Object.Object.(*object.Endpoints).Spec.Ready[0].AllPorts; got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
