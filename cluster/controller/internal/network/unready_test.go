package network

import (
	"fmt"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestIncludeUnreadyListsPodsUntilTheyStop(t *testing.T) {
	svc := virtual("db", "headless")
	svc.Spec.IncludeUnready = true
	all := []object.Object{svc}
	for name, change := range map[string]func(*object.Pod){
		"ready":    func(p *object.Pod) { p.Status.Ready = true },
		"starting": func(*object.Pod) {},
		"unplaced": func(p *object.Pod) { p.Status.Address = "" },
		"replaced": func(p *object.Pod) { p.Spec.Stop = true },
		"halted":   func(p *object.Pod) { p.Status.Phase = object.PodStopping },
		"evicted":  func(p *object.Pod) { p.Status.Reason = object.ReasonEvicted },
	} {
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Labels: svc.Spec.Selector}}
		p.Spec.Node, p.Status.Phase, p.Status.Address = "n1", object.PodStarting, "10.78.0.2"
		change(p)
		all = append(all, p)
	}
	r, err := Endpoints{}.Reconcile(state.Load(1, all).Snapshot(), svc.Ref(), time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, e := range r.Changes.Changes[0].Object.Object.(*object.Endpoints).Spec.Ready {
		got += fmt.Sprintf("%s unready=%v; ", e.Pod, e.Unready)
	}
	if want := "ready unready=false; starting unready=true; "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPodsWithoutARunningContainer(t *testing.T) {
	for _, c := range []struct {
		status   object.PodStatus
		state    string
		allPorts bool
		listed   int
	}{
		{object.PodStatus{Phase: object.PodRunning}, "exited", true, 0},
		{object.PodStatus{Phase: object.PodRunning}, "exited", false, 1},
		{object.PodStatus{Phase: object.PodRunning, Ready: true}, "exited", false, 0},
		{object.PodStatus{Phase: object.PodRunning, Reason: object.ReasonCrashLoop}, "running", true, 1},
		{object.PodStatus{Phase: object.PodStarting}, "waiting", true, 1},
		{object.PodStatus{Phase: object.PodStarting, Reason: object.ReasonImagePull}, "waiting", true, 0},
	} {
		svc := virtual("api", "cluster")
		svc.Spec.IncludeUnready, svc.Spec.AllPorts = true, c.allPorts
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "api", Labels: svc.Spec.Selector}, Status: c.status}
		p.Spec.Node, p.Status.Address, p.Status.Containers = "n1", "10.78.0.2", []object.ContainerStatus{{State: c.state}}
		r, err := Endpoints{}.Reconcile(state.Load(1, []object.Object{svc, p}).Snapshot(), svc.Ref(), time.Unix(0, 0))
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Changes.Changes[0].Object.Object.(*object.Endpoints).Spec; len(got.Ready) != c.listed || len(got.NotReady) != 1-c.listed {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestChosenNodePortsAvoidThePortsOfIngresses(t *testing.T) {
	forwarding := func(port int) *object.Ingress {
		return &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "default", Name: "in"}, Spec: object.IngressSpec{Ports: []object.IngressPort{{Port: port, Protocol: "tcp"}}}}
	}
	v := state.Load(1, []object.Object{serviceNetwork("10.0.0.0/16", "30000-30002"), forwarding(30000)}).Snapshot()
	for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
		a := NewAllotment(v)
		a.Avoid(forwarding(30002))
		if got, err := a.Fill(virtual(name, "node_port", object.ServicePort{Name: "http", Port: 80, Protocol: "tcp"})); err != nil || got.NodePorts["http"] != 30001 {
			t.Errorf("service %s got %+v, %v", name, got, err)
		}
	}
}
