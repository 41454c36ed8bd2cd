package network

import (
	"fmt"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// service is a service in a state of its own.
type service struct {
	*testing.T
	*state.Store
	now time.Time
}

func newService(t *testing.T, nodes int) *service {
	all := []object.Object{virtual("web", "headless")}
	for i := range nodes {
		all = append(all, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: fmt.Sprint("n", i)}})
	}
	return &service{t, state.Load(1, all), time.Unix(1000, 0)}
}

func (s *service) commit(c object.Changeset) {
	c.Time = s.now
	if _, err := s.Apply(s.Snapshot().Index()+1, c); err != nil {
		s.Fatal(err)
	}
}

// toggle creates a ready pod, or deletes it if it exists.
func (s *service) toggle(name string) {
	p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Labels: map[string]string{"app": "web"}}}
	p.Spec.Node, p.Status = "n0", object.PodStatus{Phase: object.PodRunning, Ready: true, Address: "10.78.0.2"}
	var c object.Changeset
	if old, ok := s.Snapshot().Get(p.Ref()); ok {
		c.Delete(old)
	} else {
		c.Create(p)
	}
	s.commit(c)
}

// reconcile returns the endpoints after one run of the controller, and when that wants to run again.
func (s *service) reconcile() (*object.Endpoints, time.Time) {
	r, err := Endpoints{}.Reconcile(s.Snapshot(), virtual("web", "").Ref(), s.now)
	if err != nil {
		s.Fatal(err)
	}
	s.commit(r.Changes)
	e, _ := state.Find[*object.Endpoints](s.Snapshot(), object.Ref{Kind: object.KindEndpoints, Namespace: "default", Name: "web"})
	return e, r.Wake
}

func TestEndpointsKeepTheirLastRemoval(t *testing.T) {
	s := newService(t, 1)
	s.toggle("a")
	s.reconcile()
	s.toggle("a")
	removal, _ := s.reconcile()
	if removal.Spec.LastRemoval != 0 {
		t.Errorf("a removal refers to the version %d", removal.Spec.LastRemoval)
	}
	for _, pod := range []string{"b", "c"} {
		s.toggle(pod)
		e, _ := s.reconcile()
		if again, _ := s.reconcile(); e.Spec.LastRemoval != removal.Version || again != e {
			t.Errorf("with %s, the last removal is %d, want %d; written again: %t", pod, e.Spec.LastRemoval, removal.Version, again != e)
		}
	}
}

func TestLargeClustersCollectChangesOfEndpoints(t *testing.T) {
	for nodes, pause := range map[int]time.Duration{99: 0, 1000: 100 * time.Millisecond, 5000: 200 * time.Millisecond} {
		s := newService(t, nodes)
		s.reconcile()
		s.toggle("a")
		if e, wake := s.reconcile(); pause > 0 && (len(e.Spec.Ready) > 0 || wake.Sub(s.now) != pause) || pause == 0 && len(e.Spec.Ready) == 0 {
			t.Errorf("%d nodes: %d endpoints at once, and a pause until %s", nodes, len(e.Spec.Ready), wake)
		}
		s.now = s.now.Add(pause)
		s.toggle("b")
		if e, _ := s.reconcile(); len(e.Spec.Ready) != 2 {
			t.Errorf("%d nodes: %d endpoints after the pause", nodes, len(e.Spec.Ready))
		}
		s.now = s.now.Add(-time.Hour) // a new leader's clock is behind
		s.toggle("c")
		if e, _ := s.reconcile(); len(e.Spec.Ready) != 3 {
			t.Errorf("%d nodes: the endpoints wait for a clock that was ahead", nodes)
		}
	}
}

func TestEndpointsKeepPodsThatWereReadyWhenLost(t *testing.T) {
	s := newService(t, 1)
	pod := func(name string) *object.Pod {
		p, _ := state.Find[*object.Pod](s.Snapshot(), object.Ref{Kind: object.KindPod, Namespace: "default", Name: name})
		return p
	}
	set := func(name string, phase object.PodPhase, ready bool) object.EndpointsSpec {
		before, _ := s.reconcile()
		after := *pod(name)
		after.Status.Phase, after.Status.Ready = phase, ready
		var c object.Changeset
		c.UpdateStatus(pod(name), &after)
		s.commit(c)
		e, _ := s.reconcile()
		if patch := object.DiffEndpoints(before, e); patch != nil && object.Digest(patch.Apply(before).Spec) != object.Digest(e.Spec) {
			t.Errorf("nodes get %+v, want %+v", patch.Apply(before).Spec, e.Spec)
		}
		return e.Spec
	}
	s.toggle("a")
	s.toggle("unready")
	set("unready", object.PodRunning, false)
	set("a", object.PodLost, false)
	if got := set("unready", object.PodLost, false); len(got.Ready) != 0 || len(got.NotReady) != 1 || got.NotReady[0].Pod != "a" || !got.NotReady[0].Lost {
		t.Errorf("after the loss: %+v", got)
	}
	if got := set("a", object.PodRunning, true); len(got.Ready) != 1 || got.Ready[0].Lost {
		t.Errorf("after the return: %+v", got)
	}
	set("a", object.PodLost, false)
	var c object.Changeset
	c.Update(pod("a"), pod("a").Stopped("replaced"))
	s.commit(c)
	if got, _ := s.reconcile(); len(got.Spec.NotReady)+len(got.Spec.Leaving) != 0 {
		t.Errorf("after the stop: %+v", got.Spec)
	}
}
