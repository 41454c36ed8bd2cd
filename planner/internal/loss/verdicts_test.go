package loss

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestARenamedSurvivorDoesNotReturn(t *testing.T) {
	set := object.Ref{Kind: object.KindStatefulSet, Namespace: "shop", Name: "new"}
	withMembers := func(members map[string]int) *state.Snapshot {
		c := object.Changeset{Author: "test"}
		c.Create(&object.StatefulSet{Meta: object.Meta{Kind: set.Kind, Namespace: set.Namespace, Name: set.Name}})
		for name, ordinal := range members {
			p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: name, Owner: set}}
			p.Spec.Ordinal, p.Status.Ready = ordinal, true
			c.Create(p)
		}
		store := state.New()
		if _, err := store.Apply(1, c); err != nil {
			t.Fatal(err)
		}
		return store.Snapshot()
	}
	s := &scenario{Input: &Input{}, during: withMembers(map[string]int{"old-2": 2}), after: withMembers(map[string]int{"new-1": 1, "new-2": 2})}
	if times := s.returns(s.after.PodsOf(set)); len(times) != 1 {
		t.Errorf("%d members return, want only new-1", len(times))
	}
}

// A paused release has changed the selector, and only the former one has pods.
func TestServiceInTransitionDependsOnItsFormerPods(t *testing.T) {
	former, next := map[string]string{"app": "former"}, map[string]string{"app": "next"}
	service := &object.Service{Meta: object.Meta{Kind: object.KindService, Namespace: "shop", Name: "db"}}
	service.Spec.Selector = next
	service.Status.Versions = []object.ServiceVersion{{Selector: former, Active: true}, {Selector: next}}
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"}}
	set.Spec.Replicas = 1
	c := object.Changeset{Author: "test"}
	c.Create(service)
	c.Create(set)
	c.Create(&object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: "db-0", Owner: set.Ref(), Labels: former}})
	store := state.New()
	if _, err := store.Apply(1, c); err != nil {
		t.Fatal(err)
	}
	if got := backendsOf(store.Snapshot())[service.Ref()]; len(got) != 1 || got[0] != set.Ref() {
		t.Errorf("the backends are %v, want %s", got, set.Ref())
	}
}
