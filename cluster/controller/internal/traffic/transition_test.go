package traffic

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

type labels = map[string]string

func meta(kind object.Kind, name string) object.Meta {
	return object.Meta{Kind: kind, Namespace: "default", Name: name}
}

func workload(name string, l labels) object.Object {
	return &object.Deployment{Meta: meta(object.KindDeployment, name), Spec: object.DeploymentSpec{Pod: object.PodTemplate{Labels: l}}}
}

// announce returns the state in which a release of some objects has begun.
func announce(t *testing.T, now []object.Object, after ...object.Object) *state.Snapshot {
	t.Helper()
	store, rev := state.Load(1, now), &object.Revision{Meta: object.Meta{Created: 2}}
	for _, o := range after {
		rev.Spec.Changes = append(rev.Spec.Changes, object.RevisionChange{Ref: o.Ref(), After: object.Any{Object: o}})
	}
	w := reconcile.NewWork("revision", store.Snapshot(), time.Unix(1, 0))
	if BeginTransitions(w, []*object.Revision{rev}, nil); !w.Changes.Empty() {
		if _, err := store.Apply(3, w.Changes); err != nil {
			t.Fatal(err)
		}
	}
	return store.Snapshot()
}

func TestOnlyVersionsOfOneWorkloadShareTheTraffic(t *testing.T) {
	blue, green := labels{"color": "blue"}, labels{"color": "green"}
	service := func(l labels) *object.Service {
		return &object.Service{Meta: meta(object.KindService, "web"), Spec: object.ServiceSpec{Selector: l}}
	}
	for changed, want := range map[string][]string{"first": {"blue", "green"}, "second": {"blue"}} {
		now := []object.Object{service(blue), workload("first", blue), workload("second", green)}
		for _, l := range []labels{blue, green} {
			p := &object.Pod{Meta: meta(object.KindPod, l["color"]), Status: object.PodStatus{Ready: true}}
			p.Labels, now = l, append(now, p)
		}
		v := announce(t, now, service(green), workload(changed, green))
		s, _ := state.Find[*object.Service](v, now[0].Ref())
		var got []string
		for p := range Backends(v, s) {
			got = append(got, p.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("before the wave of the service, a change of %s leads to %v, want %v", changed, got, want)
		}
	}
}

func TestAPolicyInTransitionAllowsNoMoreThanItsPodsNeed(t *testing.T) {
	db, admin := labels{"app": "db"}, labels{"app": "admin", "v": "1"}
	web1, web2 := labels{"app": "web", "v": "1"}, labels{"app": "web", "v": "2"}
	rule := func(from labels, port object.PortRef) object.IngressRule {
		return object.IngressRule{From: []object.PolicyPeer{{Selector: from}}, Ports: []object.PolicyPort{{Protocol: "tcp", Port: port}}}
	}
	policy := func(rules ...object.IngressRule) *object.NetworkPolicy {
		return &object.NetworkPolicy{Meta: meta(object.KindNetworkPolicy, "db"), Spec: object.NetworkPolicySpec{Selector: db, Ingress: rules}}
	}
	for name, x := range map[string]struct {
		after []object.Object
		port  int
		want  bool
	}{
		"old clients call new servers":  {[]object.Object{policy(rule(web2, "81"), rule(admin, "22")), workload("db", db), workload("web", web2)}, 81, true},
		"no label stays the same":       {[]object.Object{policy(rule(labels{"app": "shop"}, "81")), workload("web", labels{"app": "shop"})}, 81, true},
		"another client takes the rule": {[]object.Object{policy(rule(admin, "22")), workload("db", db)}, 22, false},
		"the rules change places":       {[]object.Object{policy(rule(admin, "22"), rule(web2, "81")), workload("db", db)}, 22, false},
		"only the policy changes":       {[]object.Object{policy(rule(admin, "22"))}, 80, false},
		"an unrelated workload changes": {[]object.Object{policy(rule(admin, "22")), workload("web", web1)}, 80, false},
	} {
		v := announce(t, []object.Object{policy(rule(web1, "80"), rule(admin, "22")), workload("db", db), workload("web", web1)}, x.after...)
		written := x.after[0].(*object.NetworkPolicy)
		announced, _ := v.Get(written.Ref())
		object.CopyStatus(written, announced)
		var set object.PolicySet
		for _, spec := range PolicySpecs(written) {
			set.Policies = append(set.Policies, &object.NetworkPolicy{Meta: written.Meta, Spec: spec})
		}
		if got := set.Allows(object.Party{Namespace: "default", Labels: web1}, object.Party{Namespace: "default", Labels: db}, "tcp", x.port); got.Allowed != x.want {
			t.Errorf("%s: a connection to port %d is %+v", name, x.port, got)
		}
	}
}
