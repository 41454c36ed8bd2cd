package agent

import (
	"reflect"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestViewAppliesPatches(t *testing.T) {
	version := func(n uint64, pods ...string) *object.Endpoints {
		e := &object.Endpoints{Meta: object.Meta{Kind: object.KindEndpoints, Namespace: "default", Name: "web", Version: n}}
		for _, pod := range pods {
			e.Spec.Ready = append(e.Spec.Ready, object.Endpoint{Pod: pod})
		}
		return e
	}
	first, second, third := version(1, "a", "b"), version(2, "b", "c"), version(3, "c")
	patch := func(from, to *object.Endpoints) object.WatchEvent {
		return object.WatchEvent{Op: object.WatchPatch, Ref: to.Ref(), Patch: object.DiffEndpoints(from, to)}
	}
	v := newView()
	v.put(first)
	if _, err := v.resolve(patch(second, third)); !object.IsCode(err, object.CodeGone) {
		t.Fatalf("a patch after a missing one: %v", err)
	}
	for repeated := range 2 {
		e, err := v.resolve(patch(first, second))
		if err != nil {
			t.Fatal(err)
		}
		v.event(e)
		v.event(object.WatchEvent{Op: object.WatchBookmark, Index: 2})
		if got, left := v.take(); !reflect.DeepEqual(got.Endpoints[0], second) || left != (repeated == 0) {
			t.Errorf("after %d repetitions the view has %+v, and left is %t", repeated, got.Endpoints[0], left)
		}
	}
}

// A rename replaces a service and its endpoints in one entry. In between, the service would refuse connections.
func TestViewHasOnlyWholeEntries(t *testing.T) {
	v := newView()
	send := func(op object.WatchOp, o object.Object) {
		v.event(object.WatchEvent{Op: op, Ref: o.Ref(), Object: object.Any{Object: o}})
	}
	named := func(name string) []object.Object {
		return []object.Object{&object.Service{Meta: object.Meta{Kind: object.KindService, Name: name}}, &object.Endpoints{Meta: object.Meta{Kind: object.KindEndpoints, Name: name}}}
	}
	expect := func(name string) {
		t.Helper()
		if got, _ := v.take(); len(got.Services) != 1 || len(got.Endpoints) != 1 || got.Services[0].Name != name || got.Endpoints[0].Name != name {
			t.Fatalf("want the service and the endpoints of %s, got %v and %v", name, got.Services, got.Endpoints)
		}
	}
	for _, o := range named("old") {
		send(object.WatchCreate, o)
	}
	v.event(object.WatchEvent{Op: object.WatchBookmark, Index: 1})
	for i, o := range named("new") {
		send(object.WatchDelete, named("old")[i])
		expect("old")
		send(object.WatchCreate, o)
		expect("old")
	}
	v.event(object.WatchEvent{Op: object.WatchBookmark, Index: 2})
	expect("new")
}

// Rules without their addresses must never be applied: a port without addresses is open for all peers.
func TestViewAppliesPeers(t *testing.T) {
	v := newView()
	for _, app := range []string{"web", "api"} { // The second list replaces the rules, although neither has a version.
		before, _ := v.take()
		v.beginList()
		v.put(&object.PolicyRules{
			Meta: object.Meta{Kind: object.KindPolicyRules, Namespace: "default", Name: "p"},
			Spec: object.PolicyRulesSpec{Selector: map[string]string{"app": app}, Ingress: &object.PolicyRuleSet{Rules: make([]object.PolicyRule, 1)}},
		})
		peers := []string{"10.78.0.2"}
		patch := &object.PeersPatch{Policies: map[string][]string{"default": {"p"}}, Base: object.PeersDigest(nil), Edits: []object.PeersEdit{{Add: peers}}}
		if err := v.patchPeers(patch); err != nil {
			t.Fatal(err)
		}
		if got, _ := v.take(); !sameParts(before, got) {
			t.Error("an incomplete list was published")
		}
		if err := v.patchPeers(patch); !object.IsCode(err, object.CodeGone) {
			t.Errorf("a patch for other addresses returns %v", err)
		}
		v.event(object.WatchEvent{Op: object.WatchSynced, Index: 1})
		got, _ := v.take()
		if s := got.Policies[0].Spec; s.Selector["app"] != app || !reflect.DeepEqual(s.Ingress.Rules[0].Peers, peers) {
			t.Errorf("the rules of %s select %v and have %+v", app, s.Selector, s.Ingress)
		}
	}
}
