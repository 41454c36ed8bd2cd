package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func daemonSet(name, image string, change ...func(*object.DaemonSet)) *object.DaemonSet {
	d := &object.DaemonSet{Meta: meta(object.KindDaemonSet, name)}
	object.SetDefaults(&d.Spec)
	d.Spec.Pod = deployment(name, image, 1).Spec.Pod
	for _, f := range change {
		f(d)
	}
	return d
}

func leavesOut(nodes ...string) func(*object.DaemonSet) {
	return func(d *object.DaemonSet) {
		d.Spec.Pod.Constraints = []object.Constraint{{Attribute: "node", Operator: "not_in", Values: nodes}}
	}
}

// Two hundred random clusters, some of whose nodes are tainted or cordoned: each daemon set
// comes to the nodes that the plan said, under the names that it said, and is no less ready on
// the way, however long its pods take.
//
//tier:long
func TestPlansOfDaemonSetsHold(t *testing.T) {
	placed := 0
	for seed := range seeds.Each(t, 200) {
		r := rand.New(rand.NewPCG(seed, 7))
		c := randomCluster(t, r, 12)
		nodes := slices.Collect(state.All[*object.Node](c.store.Snapshot(), object.KindNode))
		open := len(nodes) // the deployment needs one
		for _, n := range nodes {
			next := n.Clone().(*object.Node)
			if next.Spec.Unschedulable = r.IntN(5) == 0; r.IntN(5) == 0 {
				next.Spec.Taints = []object.Taint{{Key: "gpu", Effect: "no_schedule"}}
			}
			if !object.Equal(n, next) && open > 1 {
				open--
				x := object.Changeset{Author: "test"}
				x.Update(n, next)
				if _, err := c.store.Apply(c.store.Snapshot().Index()+1, x); err != nil {
					t.Fatal(err)
				}
			}
		}
		for round := range 4 {
			objects := []object.Object{configMap("conf", fmt.Sprint(r.IntN(2))), deployment("web", fmt.Sprint("web:", r.IntN(2)), r.IntN(3))}
			for i := range 2 {
				objects = append(objects, daemonSet(fmt.Sprint("logs", i), fmt.Sprint("logs:", r.IntN(3)), func(d *object.DaemonSet) {
					u := &d.Spec.Update
					u.Surge, u.Unavailable = object.Amount{N: r.IntN(2)}, object.Amount{N: 1 + r.IntN(3)}
					if r.IntN(3) == 0 {
						leavesOut("node-1")(d)
					}
					if r.IntN(3) == 0 {
						d.Spec.Pod.Volumes = []object.Volume{{Name: "conf", ConfigMap: "conf"}}
					}
				}))
			}
			p := c.plan(request(objects...))
			if p.Empty() {
				continue
			}
			if p.Forecast.Outcome != OutcomeHealthy {
				t.Fatalf("seed %d, round %d: %s: %s", seed, round, p.Forecast.Outcome, p.Forecast.Reason)
			}
			rev := c.carryOut(p, &scenario{startup: func() time.Duration { return between(r, 100*time.Millisecond, 5*time.Second) }})
			if rev.Status.Phase != object.RevisionHealthy {
				t.Fatalf("seed %d, round %d: %+v", seed, round, rev.Status)
			}
			if rev.Measured() && !rev.Held() {
				t.Errorf("seed %d, round %d: %d placements held, not these: %v; less ready than promised: %v", seed, round, rev.Status.Kept, rev.Status.Deviations, rev.Broken())
			}
			placed += rev.Status.Kept
		}
	}
	if seeds.Standard() && placed < 3000 {
		t.Errorf("only %d placements: this proves little", placed)
	}
}

// Operations on nodes do not restart the pods of daemon sets, and nothing waits for them.
func TestOperationsLeaveDaemonSetsAlone(t *testing.T) {
	c := newCluster(t, 3)
	if rev := c.apply(c.plan(request(daemonSet("logs", "logs:1"), deployment("web", "web:1", 2))), time.Second); rev.Status.Phase != object.RevisionHealthy {
		t.Fatalf("%+v", rev.Status)
	}
	for _, name := range []string{object.OperationDrain, object.OperationNodeLoss} {
		p := object.Plan{Operation: &object.Operation{Name: name, On: []object.Ref{{Kind: object.KindNode, Name: "node-2"}}}}
		_, diags := Check(c.store.Snapshot(), &p)
		f := Forecast(c.store.Snapshot().Fork(), &p, c.now, NodeModel{}, object.InOrder)
		if f.Outcome != OutcomeHealthy || len(f.Stays)+len(f.Unplaced)+len(diags) > 0 {
			t.Errorf("%s: %s %s, stays: %v, unplaced: %v, %v", name, f.Outcome, f.Reason, f.Stays, f.Unplaced, diags)
		}
		for _, a := range f.Lowest {
			if a.Workload.Kind == object.KindDaemonSet && (a.Ready != 2 || a.Want != 2) {
				t.Errorf("%s: %+v", name, a)
			}
		}
		if name != object.OperationNodeLoss {
			continue
		}
		// The pods of the lost node end at once, although the masters stop them later.
		var ended []object.Ref
		for _, s := range f.Steps {
			if s.Op == object.StepStop && s.At == 0 {
				ended = append(ended, s.Ref)
			}
		}
		if want := c.store.Snapshot().UsageOf("node-2").Pods; len(ended) != want || f.Stop != want {
			t.Errorf("%d pods stop, and %v at once; want %d", f.Stop, ended, want)
		}
	}
}

func TestDaemonSetWithoutPlace(t *testing.T) {
	c := newCluster(t, 3)
	large := func(memory object.Bytes) func(*object.DaemonSet) {
		return func(d *object.DaemonSet) { d.Spec.Pod.Containers[0].Resources.Memory = memory }
	}
	f := c.plan(request(daemonSet("logs", "logs:1", large(100<<30)))).Forecast
	if f.Outcome != OutcomeFailed || len(f.Unplaced) != 3 || !strings.Contains(f.Unplaced[0].Reason, "memory (asks 100Gi, 8Gi free)") {
		t.Errorf("on no node: %s %s %v", f.Outcome, f.Reason, f.Unplaced)
	}
	p := c.plan(request(daemonSet("logs", "logs:1", leavesOut("node-1", "node-2", "node-3"))))
	if _, diags := Check(c.store.Snapshot(), &p); len(diags) != 1 || diags[0].Summary != "Runs on no node" || diags.HasErrors() {
		t.Errorf("all nodes are left out: %v", diags)
	}
	if p.Forecast.Outcome != OutcomeHealthy {
		t.Errorf("%s %s", p.Forecast.Outcome, p.Forecast.Reason)
	}

	// One node is full: the others get theirs, also when a new version comes.
	c.apply(c.plan(request(deployment("big", "big:1", 1, func(d *object.Deployment) { d.Spec.Pod.Containers[0].Resources.Memory = 7 << 30 }))), time.Second)
	for lacked, image := range []string{"logs:1", "logs:2"} {
		p := c.plan(request(deployment("big", "big:1", 1, func(d *object.Deployment) { d.Spec.Pod.Containers[0].Resources.Memory = 7 << 30 }), daemonSet("logs", image, large(2<<30))))
		if p.Forecast.Outcome != OutcomeHealthy || len(p.Forecast.Unplaced) != 1-lacked {
			t.Errorf("%s: %s %s %v", image, p.Forecast.Outcome, p.Forecast.Reason, p.Forecast.Unplaced)
		}
		if rev := c.apply(p, time.Second); rev.Status.Phase != object.RevisionHealthy {
			t.Errorf("%s: %+v", image, rev.Status)
		}
	}
	// A version that would lose its room stops at the first node.
	p = c.plan(request(deployment("big", "big:1", 1, func(d *object.Deployment) { d.Spec.Pod.Containers[0].Resources.Memory = 7 << 30 }), daemonSet("logs", "logs:3", large(100<<30))))
	if p.Forecast.Outcome != OutcomeFailed || p.Forecast.Stop > 2 {
		t.Errorf("%s %s, %d stop", p.Forecast.Outcome, p.Forecast.Reason, p.Forecast.Stop)
	}
}

// Daemon sets for the first time and in their next version, on ever more nodes: the time for a
// pod shows whether the cost grows faster than the work. It does for a set that rolls one node
// at a time, since each step looks at all nodes.
func BenchmarkForecastDaemonSets(b *testing.B) {
	for _, x := range []struct {
		sets        int
		unavailable string
	}{{20, "10%"}, {1, "1"}} {
		sets := func(image string) (out []object.Object) {
			for i := range x.sets {
				out = append(out, daemonSet(fmt.Sprint("logs", i), image, func(d *object.DaemonSet) {
					d.Spec.Pod.Containers[0].Resources = object.Resources{CPU: 50, Memory: 16 << 20}
					if err := d.Spec.Update.Unavailable.UnmarshalText([]byte(x.unavailable)); err != nil {
						b.Fatal(err)
					}
				}))
			}
			return out
		}
		for _, nodes := range []int{250, 500, 1000} {
			run := func(what string, before []object.Object) {
				b.Run(fmt.Sprintf("%s/%d/%s/%d", what, x.sets, x.unavailable, nodes), func(b *testing.B) {
					c := newCluster(b, nodes)
					if before != nil {
						c.apply(c.plan(request(before...)), time.Second)
					}
					benchForecast(b, c, x.sets*nodes, sets("logs:2")...)
					b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*x.sets*nodes), "µs/pod")
				})
			}
			run("start", nil)
			run("roll", sets("logs:1"))
		}
	}
}
