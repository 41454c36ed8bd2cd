package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// at lets a block of an address declare an object, whose name it may give.
func at(address string, o object.Object) plan.Object {
	return plan.Object{Address: address, Object: o, Range: &object.Range{File: "main.hcl"}}
}

// stored returns an object as the stack holds it when a block of an address declares it.
func stored(address string, o object.Object) object.Object {
	o.Head().Declare(address)
	return o
}

func TestDiffRenames(t *testing.T) {
	web := func(name string, change ...func(*object.Deployment)) object.Object {
		return deployment(name, "app:1", 2, append([]func(*object.Deployment){labelled("web")}, change...)...)
	}
	other := func(d *object.Deployment) { d.Spec.Replicas = 3 }
	volume := func(name string) object.Object {
		return &object.PersistentVolume{Meta: meta(object.KindVolume, name), Spec: object.PersistentVolumeSpec{Size: 1 << 30}}
	}
	db := func(name string) object.Object {
		return database("db:1", 1, func(s *object.StatefulSet) { s.Name = name })
	}
	moved := func(from, previous, to string) []plan.Move {
		r := func(name string) object.Ref {
			return object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: name}
		}
		return []plan.Move{{From: r(from), Previous: previous, To: r(to)}}
	}
	for _, test := range []struct {
		name   string
		now    []object.Object
		want   []plan.Object
		moves  []plan.Move
		plan   []string // name, actions, former name, former address
		refuse string
	}{
		{name: "a name is added", now: []object.Object{web("web")}, want: []plan.Object{at("deployment.web", web("shop-web"))}, plan: []string{"shop-web no-op web deployment.web"}},
		{name: "changed", now: []object.Object{stored("deployment.web", web("a"))}, want: []plan.Object{at("deployment.web", web("b"))}, plan: []string{"b no-op a deployment.web"}},
		{name: "changed with the contents", now: []object.Object{stored("deployment.web", web("a"))}, want: []plan.Object{at("deployment.web", web("b", other))}, plan: []string{"b update a deployment.web"}},
		{name: "taken out", now: []object.Object{stored("deployment.web", web("a"))}, want: []plan.Object{at("deployment.web", web("web"))}, plan: []string{"web no-op a deployment.web"}},
		{name: "by key", now: []object.Object{web("web-eu"), web("web-us")}, want: []plan.Object{at(`deployment.web["eu"]`, web("eu-web")), at(`deployment.web["us"]`, web("us-web"))},
			plan: []string{`eu-web no-op web-eu deployment.web["eu"]`, `us-web no-op web-us deployment.web["us"]`}},
		{name: "kept under another label", now: []object.Object{web("web")}, want: []plan.Object{at("deployment.front", web("web"))}, plan: []string{"web no-op  deployment.web"}},
		{name: "changed after that", now: []object.Object{stored("deployment.front", web("web"))}, want: []plan.Object{at("deployment.front", web("x"))}, plan: []string{"x no-op web deployment.front"}},
		{name: "moved, the name kept", now: []object.Object{stored("deployment.web", web("x"))}, want: []plan.Object{at("deployment.front", web("x"))}, moves: moved("web", "deployment.web", "x"), plan: []string{"x no-op  deployment.web"}},
		{name: "moved with a name of its own", now: []object.Object{stored("deployment.web", web("x"))}, want: []plan.Object{at("deployment.front", web("front"))}, moves: moved("web", "deployment.web", "front"),
			plan: []string{"front no-op x deployment.web"}},
		{name: "a move of what another block calls so", now: []object.Object{stored("deployment.x", web("web"))}, want: []plan.Object{at("deployment.x", web("web")), at("deployment.front", web("front"))},
			moves: moved("web", "deployment.web", "front"), plan: []string{"front create  "}},
		{name: "nothing", now: []object.Object{stored("deployment.web", web("x"))}, want: []plan.Object{at("deployment.web", web("x"))}},
		{name: "a list gets shorter", now: []object.Object{stored("deployment.w[0]", web("a")), stored("deployment.w[1]", web("b", other))}, want: []plan.Object{at("deployment.w[0]", web("b", other))},
			plan: []string{"a delete  ", "b no-op  deployment.w[1]"}},
		{name: "a list gets longer in front", now: []object.Object{stored("deployment.w[0]", web("b", other))}, want: []plan.Object{at("deployment.w[0]", web("a")), at("deployment.w[1]", web("b", other))},
			plan: []string{"a create  ", "b no-op  deployment.w[0]"}},
		{name: "another namespace", now: []object.Object{stored("deployment.web", web("a"))}, want: []plan.Object{at("deployment.web", web("a", func(d *object.Deployment) { d.Namespace = "other" }))},
			plan: []string{"a delete  ", "a create  "}},

		{name: "a chain", now: []object.Object{stored("deployment.x", web("a")), stored("deployment.y", web("b", other))}, want: []plan.Object{at("deployment.x", web("b")), at("deployment.y", web("c", other))},
			refuse: "Give deployment.y its new name first, in a separate apply"},
		{name: "a chain of data", now: []object.Object{stored("stateful_set.x", db("a")), stored("stateful_set.y", db("b"))}, want: []plan.Object{at("stateful_set.x", db("b")), at("stateful_set.y", db("c"))},
			refuse: "Give stateful_set.y its new name first"},
		{name: "a swap", now: []object.Object{stored("deployment.x", web("a")), stored("deployment.y", web("b", other))}, want: []plan.Object{at("deployment.x", web("b")), at("deployment.y", web("a", other))},
			refuse: "and with it the existing object"},
		{name: "the name of what ends", now: []object.Object{stored("deployment.x", web("a")), stored("deployment.y", web("b", other))}, want: []plan.Object{at("deployment.x", web("b"))},
			refuse: "Remove deployment.y first"},
		{name: "a new block takes the name", now: []object.Object{web("web")}, want: []plan.Object{at("deployment.web", web("shop-web")), at("deployment.new", web("web", other))},
			refuse: "Give deployment.web its new name first"},
		{name: "two could be it", now: []object.Object{web("web")}, want: []plan.Object{at("module.a.deployment.web", web("a-web")), at("module.b.deployment.web", web("b-web"))},
			refuse: "moved {\n  from = deployment.web\n  to   = module.a.deployment.web\n}"},
		{name: "and a move says which", now: []object.Object{web("web")}, want: []plan.Object{at("module.a.deployment.web", web("a-web")), at("module.b.deployment.web", web("b-web"))},
			moves: moved("web", "deployment.web", "b-web"), plan: []string{"a-web create  ", "b-web no-op web deployment.web"}},
		{name: "a pod", now: []object.Object{barePod("p", "app:1")}, want: []plan.Object{at("pod.p", barePod("q", "app:1"))}, refuse: `Keep name = "p"`},
		{name: "a pod by a move", now: []object.Object{barePod("p", "app:1")}, want: []plan.Object{at("pod.x", barePod("q", "app:1"))}, refuse: `Keep name = "p"`,
			moves: []plan.Move{{From: barePod("p", "app:1").Ref(), Previous: "pod.p", To: barePod("q", "app:1").Ref()}}},
		{name: "a volume", now: []object.Object{volume("dumps")}, want: []plan.Object{at("volume.dumps", volume("files"))}, refuse: `Keep name = "dumps"`},
		{name: "a volume under another label", now: []object.Object{volume("dumps")}, want: []plan.Object{at("volume.files", volume("dumps"))}, plan: []string{"dumps no-op  volume.dumps"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := request()
			r.Objects, r.Moves = test.want, test.moves
			p, diags := diffOf(world(t, "shop", test.now...).Snapshot(), r)
			if test.refuse != "" {
				var all []string
				for _, d := range diags {
					all = append(all, d.Detail)
				}
				if !diags.HasErrors() || !strings.Contains(strings.Join(all, "\n"), test.refuse) {
					t.Errorf("%q is not in %q; the plan is %v", test.refuse, all, brief(p))
				}
				return
			}
			var got []string
			for _, c := range p.Changes {
				got = append(got, strings.Join([]string{c.Ref.Name, strings.Join(c.Actions, ","), c.From.Name, c.Previous}, " "))
			}
			slices.Sort(got)
			slices.Sort(test.plan)
			if diags.HasErrors() || !slices.Equal(got, test.plan) {
				t.Errorf("got %q, want %q; %v", got, test.plan, diags)
			}
		})
	}
}

func TestDiffRenamesToATakenName(t *testing.T) {
	s := world(t, "shop", deployment("web", "app:1", 2))
	add(t, s, "", deployment("free", "app:1", 2))
	r := request()
	r.Objects = []plan.Object{at("deployment.web", deployment("free", "app:1", 2))}
	if p, diags := diffOf(s.Snapshot(), r); len(diags) != 1 || !strings.Contains(diags[0].Detail, "exists already and belongs to no stack") {
		t.Error(diags, brief(p))
	}
}

// The way back to a name that another block's object has by now is refused once.
func TestDiffGoesBackToATakenName(t *testing.T) {
	s := world(t, "shop", stored("deployment.web", deployment("front", "app:1", 2)), stored("deployment.next", deployment("web", "app:2", 2)))
	r := request()
	r.Objects = []plan.Object{{Object: deployment("web", "app:1", 2)}}
	r.Moves = []plan.Move{{From: deployment("front", "", 0).Ref(), To: deployment("web", "", 0).Ref()}}
	if p, diags := diffOf(s.Snapshot(), r); len(diags) != 1 || !strings.Contains(diags[0].Detail, "Destroy deployment.next first") {
		t.Error(diags, brief(p))
	}
}

func TestTargetsAreAddressesFirst(t *testing.T) {
	s := world(t, "shop")
	r := request()
	r.Objects = []plan.Object{at("deployment.a", deployment("b", "app:1", 1)), at("deployment.b", deployment("c", "app:1", 1))}
	for target, want := range map[string]string{"deployment.a": "b", "deployment.b": "c", "deployment.c": "c", "deployment/default/b": "b"} {
		r.Targets = []string{target}
		if p, _ := diffOf(s.Snapshot(), r); len(p.Changes) != 1 || p.Changes[0].Ref.Name != want {
			t.Errorf("%s: %v", target, brief(p))
		}
	}
}

// Whatever becomes of the names: a plan that is not refused leaves exactly the desired
// names, keeps every volume with the block that wrote it, and the pods of deployments that
// only get another name.
func TestRenamesKeepPodsAndData(t *testing.T) {
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		c := newCluster(outer, 3)
		data := map[string]string{}   // ids of volumes by the address of their set
		pods := map[string][]string{} // by the address of their deployment
		for i := range rapid.IntRange(2, 5).Draw(t, "applies") {
			r := request()
			names := map[object.Ref]bool{}
			for _, address := range []string{"stateful_set.a", "stateful_set.b", "deployment.a", "deployment.b"} {
				kind, label, _ := strings.Cut(address, ".")
				name := rapid.SampledFrom([]string{label, label, "a", "b", "x", "y", "z"}).Draw(t, address)
				var o object.Object = deployment(name, "app:1", 2, labelled(address))
				if kind == string(object.KindStatefulSet) {
					o = database("db:1", 1, func(s *object.StatefulSet) { s.Name = name })
				}
				if rapid.IntRange(0, 7).Draw(t, "there") > 0 && !names[o.Ref()] {
					names[o.Ref()] = true
					r.Objects = append(r.Objects, at(address, o))
				}
			}
			p, diags := diffOf(c.store.Snapshot(), r)
			if diags.HasErrors() {
				continue
			}
			if rev := c.apply(p, 300*time.Millisecond); rev.Status.Phase != object.RevisionHealthy {
				t.Fatalf("%d: %+v", i, rev.Status)
			}
			v := c.store.Snapshot()
			now := Declared(v, "shop")
			if len(now) != len(names) {
				t.Fatalf("%d: wanted %v, got %d objects", i, names, len(now))
			}
			for ref, o := range now {
				if !names[ref] {
					t.Fatalf("%d: %s is not desired", i, ref)
				}
				address := o.Head().DeclaredAt()
				for x := range v.VolumesOf(ref) {
					if was := data[address]; was != "" && was != x.Name {
						t.Fatalf("%d: the data of %s is %s and was %s", i, address, x.Name, was)
					}
					data[address] = x.Name
				}
				if ref.Kind != object.KindDeployment {
					continue
				}
				var have []string
				for pod := range state.All[*object.Pod](v, object.KindPod) {
					if query.Live(pod) && pod.Labels["app"] == address {
						have = append(have, fmt.Sprint(pod.Name, pod.Created))
					}
				}
				if was := pods[address]; was != nil && !slices.Equal(was, have) {
					t.Fatalf("%d: the pods of %s are %v and were %v", i, address, have, was)
				}
				pods[address] = have
			}
			for address := range pods {
				if !slices.ContainsFunc(r.Objects, func(x plan.Object) bool { return x.Address == address }) {
					delete(pods, address)
				}
			}
			for address := range data { // what is declared again under another name is another set
				if !slices.ContainsFunc(r.Objects, func(x plan.Object) bool { return x.Address == address }) {
					delete(data, address)
				}
			}
			if again, diags := diffOf(v, r); diags.HasErrors() || !again.Empty() {
				t.Fatalf("%d: a finished apply leaves changes: %v %v", i, brief(again), diags)
			}
		}
	})
}
