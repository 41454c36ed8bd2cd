package planner

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// writes has the pods of a deployment write a directory of their node.
func writes(dir string) func(*object.Deployment) {
	return func(d *object.Deployment) {
		d.Spec.Pod.Volumes = []object.Volume{{Name: "data", HostPath: dir}}
		d.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
	}
}

func shares(d *object.Deployment) { d.Spec.Pod.Volumes[0].Shared = true }

func updates(change func(*object.Update)) func(*object.Deployment) {
	return func(d *object.Deployment) { change(&d.Spec.Update) }
}

// onNodes lets a deployment's pods go to nodes of these names alone.
func onNodes(names ...string) func(*object.Deployment) {
	return func(d *object.Deployment) {
		d.Spec.Pod.Constraints = []object.Constraint{{Attribute: "node", Operator: "in", Values: names}}
	}
}

// writersMeet returns a node on which two pods of a deployment write one directory; "" if there is
// none.
func writersMeet(v *state.Snapshot) string {
	for n := range state.All[*object.Node](v, object.KindNode) {
		var there []*object.Pod
		for p := range v.PodsOn(n.Name) {
			if p.Terminal() {
				continue
			}
			for _, q := range there {
				if dir := object.SameDirectory(v.Template(p).WritesDirectories(), v.Template(q).WritesDirectories()); dir != "" {
					return p.Name + " and " + q.Name + " write " + dir + " on " + n.Name
				}
			}
			there = append(there, p)
		}
	}
	return ""
}

// Where each pod has a directory alone, no update brings another pod there before that one
// has ended, and every update comes to its end.
func TestPodsStayAloneWithTheirDirectory(t *testing.T) {
	steps := func(u *object.Update) {
		u.Strategy, u.Steps = "canary", []object.CanaryStep{{Name: "some", Weight: 34, Pause: object.Duration(time.Minute)}}
	}
	type change = func(*object.Deployment)
	for _, c := range []struct {
		name   string
		nodes  int
		before int // pods
		after  int
		first  []change
		then   []change
		lowest int
	}{
		{"a pod for each node", 3, 3, 3, []change{writes("/srv/pg")}, []change{writes("/srv/pg")}, 2},
		{"more nodes than pods", 5, 3, 3, []change{writes("/srv/pg")}, []change{writes("/srv/pg")}, 2},
		{"the same directory spelled otherwise", 2, 2, 2, []change{writes("/srv/pg")}, []change{writes("//srv/./pg/")}, 1},
		{"a directory in the other", 2, 2, 2, []change{writes("/srv")}, []change{writes("/srv/pg")}, 1},
		{"a directory around the other", 2, 2, 2, []change{writes("/srv/pg")}, []change{writes("/srv")}, 1},
		{"a directory beside the other", 2, 2, 2, []change{writes("/srv/pg")}, []change{writes("/srv/pg2")}, 1},
		{"a canary", 3, 3, 3, []change{writes("/srv/pg")}, []change{writes("/srv/pg"), updates(steps)}, 2},
		{"a canary of one", 2, 1, 1, []change{writes("/srv/pg")}, []change{writes("/srv/pg"), updates(steps)}, 0},
		{"pauses", 3, 3, 3, []change{writes("/srv/pg")}, []change{writes("/srv/pg"), updates(func(u *object.Update) {
			u.Steps = []object.CanaryStep{{Name: "one", Scale: object.Amount{N: 1}, Pause: object.Duration(time.Minute)}}
		})}, 2},
		{"zone by zone", 3, 3, 3, []change{writes("/srv/pg")}, []change{writes("/srv/pg"), updates(func(u *object.Update) { u.By = "node" })}, 2},
		{"blue-green with nodes to spare", 4, 2, 2, []change{writes("/srv/pg")}, []change{writes("/srv/pg"), updates(func(u *object.Update) { u.Strategy = "blue_green" })}, 2},
		{"other nodes", 4, 2, 2, []change{writes("/srv/pg"), onNodes("node-1", "node-2")}, []change{writes("/srv/pg"), onNodes("node-2", "node-3")}, 1},
		{"fewer pods", 3, 3, 2, []change{writes("/srv/pg")}, []change{writes("/srv/pg")}, 1},
		{"more pods", 4, 2, 4, []change{writes("/srv/pg")}, []change{writes("/srv/pg")}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newCluster(t, c.nodes)
			watch := func() *scenario {
				return &scenario{startup: func() time.Duration { return time.Second }, every: func(v *state.Snapshot) {
					if met := writersMeet(v); met != "" {
						t.Fatal(met)
					}
				}}
			}
			if r := w.carryOut(w.plan(request(deployment("db", "db:1", c.before, c.first...))), watch()); r.Status.Phase != object.RevisionHealthy {
				t.Fatalf("%+v", r.Status)
			}
			p := w.plan(request(deployment("db", "db:2", c.after, c.then...)))
			if len(p.Forecast.Unplaced) > 0 || p.Forecast.Outcome != OutcomeHealthy {
				t.Fatalf("%+v", p.Forecast)
			}
			if low := p.Forecast.Lowest; len(low) != 1 || low[0].Ready != c.lowest {
				t.Errorf("lowest %+v", low)
			}
			if r := w.carryOut(p, watch()); r.Status.Phase != object.RevisionHealthy {
				t.Fatalf("%+v", r.Status)
			}
			// A failed update is reverted, without two pods at once either.
			w.now = w.now.Add(time.Hour)
			broken := deployment("db", "db:3", c.after, c.then...)
			broken.Spec.Pod.Containers[0].Resources.Memory = 100 << 40
			if r := w.carryOut(w.plan(request(broken)), watch()); r.Status.Phase == object.RevisionHealthy {
				t.Errorf("%+v", r.Status)
			}
		})
	}
}

// Pods that share a directory at rest roll as any others do.
func TestPodsThatShareADirectoryRoll(t *testing.T) {
	for _, change := range [][]func(*object.Deployment){{writes("/srv/www")}, {writes("/srv/www"), shares}} {
		w := newCluster(t, 2)
		for n := range state.All[*object.Node](w.store.Snapshot(), object.KindNode) {
			knows := *n
			knows.Status.Attributes = map[string]string{object.FormatAttribute: strconv.Itoa(object.Format)}
			var x object.Changeset
			x.UpdateStatus(n, &knows)
			if _, err := w.store.Apply(w.store.Snapshot().Index()+1, x); err != nil {
				t.Fatal(err)
			}
		}
		w.apply(w.plan(request(deployment("web", "web:1", 4, change...))), time.Second)
		p := w.plan(request(deployment("web", "web:2", 4, change...)))
		if low := p.Forecast.Lowest; p.Forecast.Outcome != OutcomeHealthy || len(low) != 1 || low[0].Ready != 4 {
			t.Errorf("%+v", p.Forecast)
		}
	}
}

// A drain moves a pod to a node where no other one writes its directory, and leaves it where
// it is if there is none.
func TestDrainKeepsWritersApart(t *testing.T) {
	for nodes, stays := range map[int]int{4: 0, 3: 1} {
		w := newCluster(t, nodes)
		w.apply(w.plan(request(deployment("db", "db:1", 3, writes("/srv/pg")))), time.Second)
		var on string
		for p := range state.All[*object.Pod](w.store.Snapshot(), object.KindPod) {
			on = p.Spec.Node
		}
		o := &object.Operation{Name: object.OperationDrain, On: []object.Ref{{Kind: object.KindNode, Name: on}}}
		f := Forecast(w.store.Snapshot().Fork(), &object.Plan{Operation: o}, w.now, NodeModel{}, object.InOrder)
		if len(f.Stays) != stays || len(f.Unplaced) != stays || stays > 0 && !strings.Contains(f.Unplaced[0].Reason, "2 directory /srv/pg taken") {
			t.Errorf("%d nodes: %+v", nodes, f)
		}
		w.carryOutOperation(o, func(v *state.Snapshot) {
			if met := writersMeet(v); met != "" {
				t.Fatal(met)
			}
		})
		if left := w.store.Snapshot().UsageOf(on).Pods; left != stays {
			t.Errorf("%d nodes: %d pods are left on %s", nodes, left, on)
		}
	}
}

// A rebalance moves no pod away from what it wrote.
func TestRebalanceLeavesWritersWhereTheyAre(t *testing.T) {
	for moved, change := range [][]func(*object.Deployment){{writes("/srv/pg")}, nil} {
		w := newCluster(t, 3)
		w.apply(w.plan(request(deployment("db", "db:1", 2, change...), deployment("other", "web:1", 8, onNodes("node-1")))), time.Second)
		if p := w.rebalance(1); len(p.Operation.On) != moved {
			t.Errorf("%+v, not %d pods", p.Operation, moved)
		}
	}
}

// The plan names the pods that stop first and where they write, and refuses an update that
// cannot stop them.
func TestPlanSaysWhatStopsFirst(t *testing.T) {
	w := newCluster(t, 3)
	w.apply(w.plan(request(deployment("db", "db:1", 1, writes("/srv/pg")), deployment("dbs", "db:1", 3, writes("/srv/pgs")))), time.Second)
	at := map[string]string{}
	for p := range state.All[*object.Pod](w.store.Snapshot(), object.KindPod) {
		at[p.Name] = p.Spec.Node
	}
	for _, c := range []struct {
		change func(*object.Update)
		want   string
	}{
		{func(*object.Update) {}, "warning Stops DB first: it writes /srv/pg on NODE; shared = true on that volume lets them overlap."},
		{func(u *object.Update) { u.Strategy = "recreate" }, ""},
		{func(u *object.Update) { u.Strategy = "blue_green" }, "error A blue-green update runs the new pods beside the old ones, and each has /srv/pg alone on its node (DB on NODE)."},
	} {
		p := w.plan(request(deployment("db", "db:2", 1, writes("/srv/pg"), updates(c.change)), deployment("dbs", "db:1", 3, writes("/srv/pgs"))))
		_, diags := Check(w.store.Snapshot(), &p)
		got := ""
		for _, d := range diags {
			got += string(d.Severity) + " " + d.Detail
		}
		want := c.want
		for name, node := range at {
			if strings.HasPrefix(name, "db-") {
				want = strings.NewReplacer("DB", name, "NODE", node).Replace(want)
			}
		}
		if !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q\nwant %q", got, want)
		}
	}
	p := w.plan(request(deployment("db", "db:1", 1, writes("/srv/pg")), deployment("dbs", "db:2", 3, writes("/srv/pgs"))))
	if _, diags := Check(w.store.Snapshot(), &p); len(diags) != 1 || !strings.Contains(diags[0].Detail, "Stops each pod first, before the next one starts in its place: it writes /srv/pgs on its node (dbs-") {
		t.Errorf("%+v", diags)
	}
}

// While a node is lost, its pod has no place, and an update brings no two of the others
// together.
func TestUpdateWithALostNodeKeepsWritersApart(t *testing.T) {
	w := newCluster(t, 3)
	carry := func(db, web string, turns ...nodeChange) *object.Revision {
		return w.carryOut(w.plan(request(deployment("db", db, 3, writes("/srv/pg")), deployment("web", web, 1))), &scenario{
			startup: func() time.Duration { return time.Second }, nodes: turns, every: func(v *state.Snapshot) {
				if met := writersMeet(v); met != "" {
					t.Fatal(met)
				}
			}})
	}
	carry("db:1", "web:1")
	carry("db:1", "web:2", nodeChange{node: "node-3", lost: true})
	carry("db:2", "web:2")
	if r := carry("db:2", "web:3", nodeChange{node: "node-3"}); r.Status.Phase != object.RevisionHealthy {
		t.Errorf("with all nodes: %+v", r.Status)
	}
}

// Whatever happens to nodes while updates are carried out, moved pods and those that take the
// place of lost ones included, no two write one directory.
//
//tier:long
func TestPodsStayAloneWhateverHappens(whole *testing.T) {
	rapid.Check(whole, func(t *rapid.T) {
		nodes := rapid.IntRange(2, 5).Draw(t, "nodes")
		pods := rapid.IntRange(1, nodes).Draw(t, "pods")
		w := newCluster(whole, nodes)
		seed := rapid.Uint64().Draw(t, "seed")
		random := rand.New(rand.NewPCG(seed, seed))
		carry := func(version int, turns []nodeChange, change ...func(*object.Deployment)) object.RevisionPhase {
			p := w.plan(request(deployment("db", "db:"+strconv.Itoa(version), pods, append(change, writes("/srv/pg"))...)))
			r := w.carryOut(p, &scenario{nodes: turns, startup: func() time.Duration { return between(random, 0, 3*time.Second) }, every: func(v *state.Snapshot) {
				if met := writersMeet(v); met != "" {
					t.Fatal(met)
				}
			}})
			return r.Status.Phase
		}
		carry(1, nil)
		for i := range rapid.IntRange(1, 4).Draw(t, "updates") {
			var turns []nodeChange
			at := time.Duration(0)
			for range rapid.IntRange(0, 4).Draw(t, "turns") {
				at += time.Duration(rapid.IntRange(0, 40).Draw(t, "seconds")) * time.Second
				turns = append(turns, nodeChange{at: at, node: "node-" + strconv.Itoa(rapid.IntRange(1, nodes).Draw(t, "node")),
					lost: rapid.Bool().Draw(t, "lost"), drain: rapid.Bool().Draw(t, "drain")})
			}
			carry(i+2, turns, updates(func(u *object.Update) {
				u.Strategy = rapid.SampledFrom([]string{"rolling", "canary", "recreate"}).Draw(t, "strategy")
				if u.Strategy == "canary" {
					u.Steps = []object.CanaryStep{{Name: "some", Weight: 30}}
				}
				u.Unavailable = object.Amount{N: rapid.IntRange(0, 2).Draw(t, "unavailable")}
			}))
		}
		var back []nodeChange
		for i := range nodes { // both turns, for either may be what is left to do
			name := "node-" + strconv.Itoa(i+1)
			back = append(back, nodeChange{node: name}, nodeChange{node: name})
		}
		carry(98, back)
		if phase := carry(99, nil); phase != object.RevisionHealthy {
			t.Fatalf("the last update is %s", phase)
		}
	})
}
