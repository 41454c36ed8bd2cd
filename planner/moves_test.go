package planner

import (
	"fmt"
	"maps"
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

// appType is a resource type whose instances make a deployment and a stateful set with a volume.
type appType struct{ plan.Types }

func (appType) Expand(_ *object.ResourceType, in *object.Instance) (plan.Expansion, object.Diagnostics) {
	labels := map[string]string{object.InstanceLabel: in.PodLabel()}
	return plan.Expansion{Objects: []plan.Object{
		at(in.DeclaredAt()+".deployment.web", deployment(in.Name+"-web", "app:1", 1, func(d *object.Deployment) { d.Spec.Pod.Labels = labels })),
		at(in.DeclaredAt()+".stateful_set.db", database("db:1", 1, func(s *object.StatefulSet) { s.Name, s.Spec.Pod.Labels = in.Name+"-db", labels })),
	}}, nil
}

func instance(name string) *object.Instance {
	return &object.Instance{Meta: object.Meta{Kind: object.InstanceKind("app"), Namespace: "default", Name: name}}
}

// block returns what a block of an address declares under a name. All deployments have the same pod,
// so their replica sets have the same digest.
func block(address, name string) plan.Object {
	switch object.RefAt(address).Kind {
	case object.KindDeployment:
		return at(address, deployment(name, "app:1", 1, labelled("web")))
	case object.KindStatefulSet:
		return at(address, database("db:1", 1, func(s *object.StatefulSet) { s.Name = name }))
	}
	return at(address, instance(name))
}

func blocks(objects ...plan.Object) plan.Desired {
	r := request()
	r.Objects = objects
	return r
}

// movedInstance returns a configuration that moves the instance a to b.
func movedInstance() plan.Desired {
	r := blocks(block("resource.app.b", "b"))
	r.Moves = []plan.Move{{From: instance("a").Ref(), To: instance("b").Ref(), Previous: "resource.app.a", Range: &object.Range{File: "main.hcl"}}}
	return r
}

// failing adds a deployment that fits on no node: in the first wave, or after all other objects.
func failing(r plan.Desired, last bool) plan.Desired {
	x := at("deployment.huge", deployment("huge", "app:1", 1, func(d *object.Deployment) { d.Spec.Pod.Containers[0].Resources.CPU = 1_000_000 }))
	for _, o := range r.Objects {
		if last {
			x.DependsOn = append(x.DependsOn, o.Object.Ref())
		}
	}
	r.Objects = append(slices.Clip(r.Objects), x)
	return r
}

// diff plans a desired state with instances of appType.
func (c *cluster) diff(r plan.Desired) (object.Plan, object.Diagnostics) {
	c.t.Helper()
	v := c.store.Snapshot()
	e := Expander{Types: appType{}, Declared: map[string]*object.ResourceType{"app": {}}, Each: func(n int, f func(int) error) error {
		for i := range n {
			if err := f(i); err != nil {
				return err
			}
		}
		return nil
	}}
	if found, err := e.Expand(v, &r); err != nil || found.HasErrors() {
		c.t.Fatal(found, err)
	}
	return Diff(v, r)
}

// run applies a desired state, and expects the phase that its revision ends in. With RevisionRunning it
// leaves the revision unfinished after a few seconds.
func (c *cluster) run(r plan.Desired, want object.RevisionPhase) {
	c.t.Helper()
	if r.Cause == "" {
		r = declared(r)
	}
	p, diags := c.diff(r)
	if diags.HasErrors() {
		c.t.Fatal(diags)
	}
	if rev := c.runPlan(p, want); rev.Status.Phase != want {
		c.t.Fatalf("revision %d is not %s: %+v", rev.Spec.Number, want, rev.Status)
	}
}

func (c *cluster) runPlan(p object.Plan, want object.RevisionPhase) *object.Revision {
	f := &scenario{startup: func() time.Duration { return 300 * time.Millisecond }}
	if want == object.RevisionRunning {
		f.limit = 3 * time.Second
	}
	return c.carryOut(p, f)
}

func (c *cluster) rollBack(number int) plan.Desired {
	c.t.Helper()
	r, err := RollbackTo(c.store.Snapshot(), plan.Revision{Stack: "shop", Number: number})
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

// holdings returns the volumes of each declared object, and the pods of each deployment, by address.
func (c *cluster) holdings() map[string]string {
	v := c.store.Snapshot()
	out := map[string]string{}
	for ref, o := range Declared(v, "shop") {
		var has []string
		for x := range v.VolumesOf(ref) {
			if x.Spec.Was == "" {
				has = append(has, x.Spec.Source.ID)
			}
		}
		for set := range v.Owned(ref) {
			for p := range v.PodsOf(set.Ref()) {
				if ref.Kind == object.KindDeployment && query.Live(p) {
					has = append(has, fmt.Sprint(p.Name, "#", p.Created))
				}
			}
		}
		out[o.Head().DeclaredAt()] = strings.Join(has, " ")
	}
	return out
}

// inventory describes the declared objects with their names and holdings.
func (c *cluster) inventory() string {
	var lines []string
	has := c.holdings()
	for ref, o := range Declared(c.store.Snapshot(), "shop") {
		lines = append(lines, fmt.Sprintf("%s at %s of %s has %s", ref, o.Head().DeclaredAt(), o.Head().Instance, has[o.Head().DeclaredAt()]))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (c *cluster) expectInventory(want string) {
	c.t.Helper()
	if got := c.inventory(); got != want {
		c.t.Fatalf("the stack has\n%s\nwant\n%s", got, want)
	}
}

func TestNewDeploymentUnderAFormerName(t *testing.T) {
	c := newCluster(t, 3)
	c.run(blocks(block("deployment.first", "web")), object.RevisionHealthy)
	pods := c.holdings()["deployment.first"]
	c.run(blocks(block("deployment.first", "legacy")), object.RevisionHealthy)
	c.run(blocks(block("deployment.first", "legacy"), block("deployment.second", "web")), object.RevisionHealthy)
	if has := c.holdings(); has["deployment.first"] != pods || has["deployment.second"] == "" {
		t.Errorf("the pods are %v; those of the first were %s", has, pods)
	}
}

func TestMemberNameThatIsTaken(t *testing.T) {
	c := newCluster(t, 3)
	add(t, c.store, "other", barePod("db-0", "app:1"))
	if _, diags := c.diff(declared(blocks(block("stateful_set.db", "db")))); len(diags) != 1 || !strings.Contains(diags[0].Detail, "pod.db-0 has that name") {
		t.Error(diags)
	}
}

// The revert gives names back also where other objects have taken them since.
func TestRevertOfNamesThatAreTakenAgain(t *testing.T) {
	for _, kind := range []string{"deployment", "stateful_set"} {
		one, two := kind+".one", kind+".two"
		for name, steps := range map[string][][]plan.Object{
			"a new object": {{block(one, "a")}, {block(one, "x")}, {block(one, "x"), block(two, "a")}},
			"a swap":       {{block(one, "a"), block(two, "b")}, {block(one, "x"), block(two, "b")}, {block(one, "x"), block(two, "a")}, {block(one, "b"), block(two, "a")}},
		} {
			t.Run(kind+" "+name, func(t *testing.T) {
				c := newCluster(t, 3)
				c.run(blocks(steps[0]...), object.RevisionHealthy)
				want, last := c.inventory(), len(steps)-1
				for _, step := range steps[1:last] {
					c.run(failing(blocks(step...), true), object.RevisionRunning)
				}
				c.run(failing(blocks(steps[last]...), true), object.RevisionReverted)
				c.expectInventory(want)
			})
		}
	}
}

func TestMoveDoesNotLeaveDataToANewObject(t *testing.T) {
	c := newCluster(t, 3)
	c.run(blocks(block("stateful_set.db", "db")), object.RevisionHealthy)
	r := blocks(block("stateful_set.old", "old"), block("stateful_set.next", "db"))
	r.Moves = []plan.Move{{From: r.Objects[1].Object.Ref(), To: r.Objects[0].Object.Ref(), Previous: "stateful_set.db"}}
	if _, diags := c.diff(declared(r)); len(diags) != 1 || !strings.Contains(diags[0].Detail, "would get its data") {
		t.Error(diags)
	}
}

func withInstance(t *testing.T) *cluster {
	c := newCluster(t, 3)
	c.run(blocks(block("resource.app.a", "a")), object.RevisionHealthy)
	return c
}

func (c *cluster) expectHoldings(want map[string]string) {
	c.t.Helper()
	if got := c.holdings(); !slices.Equal(slices.Sorted(maps.Values(got)), slices.Sorted(maps.Values(want))) {
		c.t.Fatalf("pods and volumes are %v, and were %v", got, want)
	}
}

func TestInstanceGetsAnotherName(t *testing.T) {
	c := withInstance(t)
	want := c.holdings()
	c.run(blocks(block("resource.app.a", "x")), object.RevisionHealthy)
	c.expectHoldings(want)
}

// The instance has moved, but its parts have not: the next apply moves them.
func TestSupersededMoveOfAnInstance(t *testing.T) {
	c := withInstance(t)
	want := c.holdings()
	c.run(failing(movedInstance(), false), object.RevisionRunning)
	c.run(movedInstance(), object.RevisionHealthy)
	c.expectHoldings(want)
}

// The instance has taken the name of one that was reverted and has left its data, but its parts have not followed.
func TestRollbackLeavesTheDataOfAnotherInstance(t *testing.T) {
	c := withInstance(t)
	want := c.inventory()
	c.run(failing(blocks(block("resource.app.a", "a"), block("resource.app.b", "b")), true), object.RevisionReverted)
	c.run(blocks(block("resource.app.a", "x")), object.RevisionHealthy)
	c.run(failing(blocks(block("resource.app.a", "b")), false), object.RevisionRunning)
	c.run(c.rollBack(1), object.RevisionHealthy)
	c.expectInventory(want)
}

func TestNewInstanceUnderAFormerName(t *testing.T) {
	c := withInstance(t)
	c.run(movedInstance(), object.RevisionHealthy)
	both := blocks(block("resource.app.b", "b"), block("resource.app.a", "a"))
	c.run(both, object.RevisionHealthy)
	pods := map[string]int{}
	for p := range state.All[*object.Pod](c.store.Snapshot(), object.KindPod) {
		if query.Live(p) {
			pods[p.Labels[object.InstanceLabel]]++
		}
	}
	if len(pods) != 2 || pods["app.a"] != 2 {
		t.Errorf("pods by the label of their instance: %v", pods)
	}
	if p, diags := c.diff(declared(both)); diags.HasErrors() || !p.Empty() {
		t.Error(brief(p), diags)
	}
}

// Objects get random names in applies that succeed, fail or are superseded. A revert or a rollback
// brings back the names with their pods and volumes, and every revision ends.
func TestRandomMovesAreUndone(t *testing.T) {
	outer := t
	addresses := []string{"deployment.a", "deployment.b", "stateful_set.a", "stateful_set.b", "resource.app.a", "resource.app.b"}
	rapid.Check(t, func(t *rapid.T) {
		c := newCluster(outer, 3)
		names := map[string]string{"deployment.a": "a", "stateful_set.a": "a", "resource.app.a": "a"}
		config := func(names map[string]string) plan.Desired {
			r := request()
			for _, address := range slices.Sorted(maps.Keys(names)) {
				r.Objects = append(r.Objects, block(address, names[address]))
			}
			return r
		}
		c.run(config(names), object.RevisionHealthy)
		first := c.inventory()
		healthy, healthyNames, healthyHas := first, names, c.holdings()
		for range rapid.IntRange(1, 5).Draw(t, "applies") {
			next := maps.Clone(names)
			for range rapid.IntRange(1, 3).Draw(t, "edits") {
				next[rapid.SampledFrom(addresses).Draw(t, "block")] = rapid.SampledFrom([]string{"a", "b", "x"}).Draw(t, "name")
			}
			r := config(next)
			want := rapid.SampledFrom([]object.RevisionPhase{object.RevisionRunning, object.RevisionReverted, object.RevisionHealthy}).Draw(t, "end")
			if want != object.RevisionHealthy {
				r = failing(r, rapid.Bool().Draw(t, "fails last"))
			}
			p, diags := c.diff(declared(r))
			if diags.HasErrors() || p.Empty() {
				continue
			}
			rev := c.runPlan(p, want)
			switch names = next; {
			case rev.Status.Phase == object.RevisionReverted && want != object.RevisionHealthy:
				if got := c.inventory(); got != healthy {
					t.Fatalf("after the revert the stack has\n%s\nwant\n%s", got, healthy)
				}
				names = healthyNames
			case rev.Status.Phase != want:
				t.Fatalf("revision %d is not %s: %+v", rev.Spec.Number, want, rev.Status)
			case want == object.RevisionHealthy:
				has := c.holdings()
				for address, was := range healthyHas {
					if has[address] != was {
						t.Fatalf("%s has %q and had %q", address, has[address], was)
					}
				}
				healthy, healthyNames, healthyHas = c.inventory(), names, has
			}
		}
		p, diags := c.diff(c.rollBack(1))
		if diags.HasErrors() {
			if len(names) == 3 { // no other object can have taken a name
				t.Fatal(diags)
			}
			return
		}
		if rev := c.runPlan(p, object.RevisionHealthy); rev.Status.Phase != object.RevisionHealthy || c.inventory() != first {
			t.Fatalf("after the rollback (%+v) the stack has\n%s\nwant\n%s", rev.Status, c.inventory(), first)
		}
	})
}

func TestMoveOfAnInstanceIsUndone(t *testing.T) {
	t.Run("revert", func(t *testing.T) {
		c := withInstance(t)
		want := c.inventory()
		c.run(failing(movedInstance(), true), object.RevisionReverted)
		c.expectInventory(want)
	})
	t.Run("revert after a superseded move", func(t *testing.T) {
		c := withInstance(t)
		want := c.inventory()
		c.run(failing(movedInstance(), false), object.RevisionRunning)
		c.run(failing(movedInstance(), true), object.RevisionReverted)
		c.expectInventory(want)
	})
	t.Run("rollback", func(t *testing.T) {
		c := withInstance(t)
		want := c.inventory()
		c.run(movedInstance(), object.RevisionHealthy)
		c.run(c.rollBack(1), object.RevisionHealthy)
		c.expectInventory(want)
	})
}
