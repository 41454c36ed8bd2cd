package planner

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

func inStack(stack string, objects ...object.Object) plan.Desired {
	r := request(objects...)
	r.Stack = stack
	return r
}

// restore plans the stacks of a former state, as the command line does.
func (c *cluster) restore(then *state.Snapshot, stacks ...string) object.Plan {
	c.t.Helper()
	r := plan.Restore{Snapshot: object.RestoredFrom{Cluster: "c", Index: then.Index()}}
	for _, stack := range stacks {
		r.Stacks = append(r.Stacks, FormerOf(then, stack))
	}
	p, diags := Restore(c.store.Snapshot(), r, "test")
	if diags.HasErrors() {
		c.t.Fatal(diags)
	}
	p.Time = c.now
	p.Forecast = Forecast(c.store.Snapshot().Fork(), &p, c.now, NodeModel{}, object.InOrder)
	return p
}

func podsOf(v *state.Snapshot) map[object.Ref]uint64 {
	out := map[object.Ref]uint64{}
	for p := range state.All[*object.Pod](v, object.KindPod) {
		if !p.Terminal() && !p.Spec.Stop {
			out[p.Ref()] = p.Created
		}
	}
	return out
}

// Several stacks go back in one entry, each by a revision of its own; what is
// otherwise afterwards is nothing.
func TestRestoreOfSeveralStacks(t *testing.T) {
	c := newCluster(t, 3)
	c.apply(c.plan(inStack("shop", deployment("web", "web:1", 4, reading("conf")), configMap("conf", "a"))), time.Second)
	c.apply(c.plan(inStack("data", deployment("db", "db:1", 2))), time.Second)
	then := c.store.Snapshot()
	c.apply(c.plan(inStack("shop", deployment("web", "web:2", 4, reading("conf")), configMap("conf", "b"), service("web"))), time.Second)
	c.apply(c.plan(inStack("late", deployment("late", "late:1", 1))), time.Second)
	was := podsOf(c.store.Snapshot())

	p := c.restore(then, "data", "late", "shop")
	var got []string
	for i := range p.Changes {
		got = append(got, p.Changes[i].Stack()+": "+p.Changes[i].Actions[0]+" "+p.Changes[i].Address)
	}
	slices.Sort(got)
	if want := []string{"late: delete deployment.late", "shop: delete service.web", "shop: update config_map.conf", "shop: update deployment.web"}; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if p.Stacks()[0] != "late" || len(p.Stacks()) != 2 { // nothing of data changes
		t.Errorf("%q", p.Stacks())
	}
	if p.Forecast.Outcome != OutcomeHealthy || p.Forecast.Start != 4 || p.Forecast.Stop != 5 {
		t.Fatalf("%+v", p.Forecast)
	}
	parts := p.Parts()
	if len(parts[0].Forecast.Placements) != 0 || len(parts[1].Forecast.Placements) != 4 || len(parts[1].Forecast.Lowest) != 1 {
		t.Errorf("%+v\n%+v", parts[0].Forecast, parts[1].Forecast)
	}
	end := Simulate(c.store, &p, c.now, DefaultNodes, object.InOrder)
	if end.Outcome != OutcomeHealthy {
		t.Fatal(end)
	}
	v := c.store.Snapshot()
	for _, name := range []string{"shop-3", "late-2"} {
		rev, ok := state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: name})
		if !ok || rev.Status.Phase != object.RevisionHealthy || rev.Spec.Cause != object.CauseRestore {
			t.Errorf("%s: %+v", name, rev)
		}
	}
	shop, _ := state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: "shop-3"})
	if shop.Spec.Target != 1 || shop.Created != mustGet(t, v, object.Ref{Kind: object.KindRevision, Name: "late-2"}).Head().Created {
		t.Errorf("not one entry, or of another revision: %+v", shop.Spec)
	}
	for r, created := range podsOf(v) {
		if r.Name[:2] == "db" && was[r] != created {
			t.Errorf("%s was touched", r)
		}
	}
	if again := c.restore(then, "data", "late", "shop"); !again.Empty() {
		t.Errorf("%q", brief(again))
	}
}

func mustGet(t *testing.T, v *state.Snapshot, r object.Ref) object.Object {
	t.Helper()
	o, ok := v.Get(r)
	if !ok {
		t.Fatalf("%s is missing", r)
	}
	return o
}

// The failure of one stack is reported with its name, and fails the forecast of the whole plan.
func TestRestoreForecastNamesTheStackThatFails(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(c.plan(inStack("shop", deployment("web", "web:1", 1))), time.Second)
	c.apply(c.plan(inStack("data", sized(deployment("db", "db:1", 1), 3000, 0))), time.Second)
	then := c.store.Snapshot()
	c.apply(c.plan(inStack("data")), time.Second)
	c.apply(c.plan(inStack("shop", deployment("web", "web:2", 1), sized(deployment("big", "big:1", 1), 3000, 0))), time.Second)
	p := c.restore(then, "data")
	if p.Forecast.Outcome == OutcomeHealthy || len(p.Forecast.Unplaced) != 1 {
		t.Errorf("%+v", p.Forecast)
	}
	if p = c.restore(then, "data", "shop"); p.Forecast.Outcome != OutcomeHealthy { // shop makes room
		t.Errorf("%+v", p.Forecast)
	}
}

// A snapshot may have been taken in the middle of a rollout.
func TestFormerOfWhatWasUnderWay(t *testing.T) {
	v1, v2 := deployment("web", "web:1", 1), deployment("web", "web:2", 1)
	gone := configMap("old", "x")
	for _, phase := range []object.RevisionPhase{object.RevisionRunning, object.RevisionPaused, object.RevisionReverting, object.RevisionHealthy, object.RevisionReverted} {
		t.Run(string(phase), func(t *testing.T) {
			s := world(t, "shop", v1, gone)
			mine := func(o object.Object) object.Any {
				n := o.Clone()
				n.Head().Stack = "shop"
				return object.Any{Object: n}
			}
			rev := func(n int) *object.Revision {
				return &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: object.RevisionName("shop", n), Stack: "shop"}, Spec: object.RevisionSpec{Stack: "shop", Number: n, Parent: n - 1}}
			}
			r1, r2 := rev(1), rev(2)
			r1.Spec.Outputs = map[string]object.Output{"v": {Value: 1.0}}
			r2.Status.Phase = phase
			r2.Spec.Changes = []object.RevisionChange{
				{Op: object.OpUpdate, Ref: v1.Ref(), Wave: 1, Before: mine(v1), After: mine(v2)},
				{Op: object.OpDelete, Ref: gone.Ref(), Wave: 2, Before: mine(gone)},
				{Op: object.OpCreate, Ref: configMap("new", "").Ref(), Wave: 2, After: mine(configMap("new", "y"))},
			}
			c := object.Changeset{Author: "test", Time: start}
			c.Create(r1)
			c.Create(r2)
			c.Create(&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "shop"}, Spec: object.StackSpec{Revision: 2, Outputs: map[string]object.Output{"v": {Value: 2.0}}}})
			if _, err := s.Apply(2, c); err != nil {
				t.Fatal(err)
			}
			f := FormerOf(s.Snapshot(), "shop")
			var refs []string
			image := ""
			for _, x := range f.Desired.Objects {
				refs = append(refs, x.Object.Ref().Address())
				if d, ok := x.Object.(*object.Deployment); ok {
					image = d.Spec.Pod.Containers[0].Image
				}
			}
			slices.Sort(refs)
			switch phase {
			case object.RevisionRunning: // it was in progress and had not failed
				if f.Desired.Target != 2 || f.LeftOut != 0 || image != "web:2" || !slices.Equal(refs, []string{"config_map.new", "deployment.web"}) || f.Desired.Outputs["v"].Value != 2.0 {
					t.Errorf("%+v %s %q", f, image, refs)
				}
			case object.RevisionPaused, object.RevisionReverting:
				if f.Desired.Target != 1 || f.LeftOut != 2 || image != "web:1" || !slices.Equal(refs, []string{"config_map.old", "deployment.web"}) || f.Desired.Outputs["v"].Value != 1.0 {
					t.Errorf("%+v %s %q", f, image, refs)
				}
			default: // the current objects
				if f.Desired.Target != 2 || f.LeftOut != 0 || image != "web:1" || !slices.Equal(refs, []string{"config_map.old", "deployment.web"}) {
					t.Errorf("%+v %s %q", f, image, refs)
				}
			}
		})
	}
	if f := FormerOf(state.New().Snapshot(), "shop"); f.Desired.Target != 0 || len(f.Desired.Objects) != 0 {
		t.Errorf("%+v", f)
	}
}

// A restore includes the present state of the stacks that use its resource types, which may have taken over an object.
func TestRestoreRefusesAnObjectOfTwoStacks(t *testing.T) {
	then, now := newCluster(t, 1), newCluster(t, 1)
	then.apply(then.plan(inStack("types", configMap("conf", "a"))), time.Second)
	now.apply(now.plan(inStack("shop", configMap("conf", "a"))), time.Second)
	v := now.store.Snapshot()
	_, found := Restore(v, plan.Restore{Stacks: []plan.Former{FormerOf(then.store.Snapshot(), "types"), FormerOf(v, "shop")}}, "test")
	if !found.HasErrors() || !strings.Contains(found[0].Detail, "types") || !strings.Contains(found[0].Detail, "shop") {
		t.Errorf("got %v, want an error that names both stacks", found)
	}
}
