package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// eventful returns a stack with all pods that start and end in another way than those of a
// deployment: single pods, one that runs to its end, and those of checks.
func eventful(r *rand.Rand, release int) []object.Object {
	image := fmt.Sprintf("app:%d", release)
	objects := []object.Object{barePod("bare", image), deployment("many", "many:1", 1+r.IntN(6))}
	if r.IntN(2) == 0 {
		objects = append(objects, migration(image)[0])
	}
	if r.IntN(2) == 0 {
		objects = append(objects, deployment("checked", image, 2, func(d *object.Deployment) {
			run := object.Check{Name: "run", Interval: object.Duration(time.Second), Count: 1, InconclusiveLimit: 3, Run: &object.RunSource{Timeout: object.Duration(time.Minute), Pod: object.PodTemplate{Containers: []object.Container{{Name: "main", Image: "check:1"}}}}}
			d.Spec.Update.Steps = []object.CanaryStep{{Name: "try", Weight: 50, Checks: []object.Check{run}}}
		}))
	}
	if r.IntN(8) == 0 {
		objects = append(objects, deployment("large", image, 1, func(d *object.Deployment) { d.Spec.Pod.Containers[0].Resources.Memory = 100 << 30 }))
	}
	return objects
}

// somePlan returns a plan of any sort for a cluster with the stacks shop and other.
func somePlan(r *rand.Rand, c *cluster, then *state.Snapshot, objects []object.Object) object.Plan {
	web := object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: "many"}
	node := object.Ref{Kind: object.KindNode, Name: "node-1"}
	var o *object.Operation
	switch r.IntN(8) {
	case 0:
		o = &object.Operation{Name: object.OperationDrain, On: []object.Ref{node}}
	case 1:
		o = &object.Operation{Name: object.OperationNodeLoss, On: []object.Ref{node}}
	case 2:
		o = &object.Operation{Name: object.OperationRestart, On: []object.Ref{web}}
	case 3:
		o = &object.Operation{Name: object.OperationScale, On: []object.Ref{web}, Replicas: []int{r.IntN(9)}}
	case 4:
		return c.restore(then, "other", "shop")
	case 5:
		p, _ := diffOf(c.store.Snapshot(), plan.Desired{Stack: "shop", Destroy: true})
		return p
	default:
		p, diags := diffOf(c.store.Snapshot(), request(objects...))
		if diags.HasErrors() {
			c.t.Fatal(diags)
		}
		return p
	}
	return object.Plan{Operation: o, Cause: o.Name}
}

// beforeAndAfter returns which pods a reader of the forecast takes to run on a node.
func beforeAndAfter(f *object.Forecast, n *object.NodePeak) (before, after []string) {
	first, last := map[string]string{}, map[string]string{}
	for _, s := range f.Steps {
		if pod := s.Ref.Namespace + "/" + s.Ref.Name; s.Node == n.Node && (s.Op == object.StepStart || s.Op == object.StepStop) {
			if first[pod] == "" {
				first[pod] = s.Op
			}
			last[pod] = s.Op
		}
	}
	for _, pod := range n.Ended {
		if first[pod] == "" {
			first[pod] = object.StepStop
		}
		last[pod] = object.StepStop
	}
	before, after = slices.Clone(n.Stay), slices.Clone(n.Stay)
	for pod := range first {
		if first[pod] == object.StepStop {
			before = append(before, pod)
		}
		if last[pod] == object.StepStart {
			after = append(after, pod)
		}
	}
	slices.Sort(before)
	slices.Sort(after)
	return before, after
}

// occupants returns the pods on a node of some stacks, and the number of the others.
func occupants(v *state.Snapshot, node string, stacks []string) (own []string, others int) {
	for p := range v.PodsOn(node) {
		switch {
		case !query.Live(p):
		case stacks == nil || slices.Contains(stacks, p.Stack):
			own = append(own, p.Namespace+"/"+p.Name)
		default:
			others++
		}
	}
	slices.Sort(own)
	return own, others
}

// The pods on nodes in a forecast are those of the state before, and of the fork after the
// simulation. Readiness ends there, too, and is nowhere lower than the lowest readiness.
//
//tier:long
func TestForecastHasNodesBeforeAndAfter(t *testing.T) {
	seen := map[string]int{}
	for seed := range seeds.Each(t, 200) {
		r := rand.New(rand.NewPCG(seed, 3))
		c := randomCluster(t, r, 8)
		carry := func(r plan.Desired) {
			p := c.plan(r)
			c.now = Simulate(c.store, &p, c.now, NodeModel{}, object.InOrder).At.Add(time.Minute)
		}
		carry(inStack("other", deployment("other", "other:1", 1+r.IntN(9))))
		carry(request(eventful(r, 1)...))
		then := c.store.Snapshot()
		if r.IntN(2) == 0 {
			carry(request(eventful(r, 2)...))
		}
		if r.IntN(2) == 0 {
			carry(inStack("other", deployment("other", "other:2", 1+r.IntN(9))))
		}
		p := somePlan(r, c, then, eventful(r, 3))
		if p.Empty() {
			continue
		}
		before := c.store.Snapshot()
		fork := before.Fork()
		f := Forecast(fork, &p, c.now, NodeModel{}, object.InOrder)
		seen[p.Cause+" "+f.Outcome]++
		listed := map[string]bool{}
		for i := range f.Nodes {
			n := &f.Nodes[i]
			listed[n.Node] = true
			was, others := occupants(before, n.Node, p.Stacks())
			is, _ := occupants(fork.Snapshot(), n.Node, p.Stacks())
			gotWas, gotIs := beforeAndAfter(&f, n)
			// A pod that had ended before has a step, too, when it is cleared away.
			gotWas = slices.DeleteFunc(gotWas, func(pod string) bool {
				o, ok := before.Get(podRef(pod))
				return ok && o.(*object.Pod).Terminal()
			})
			if !slices.Equal(gotWas, was) || !slices.Equal(gotIs, is) || n.Others != others || n.Unnamed != 0 {
				t.Errorf("seed %d, %s, %s: the forecast has %v on %s before and %v after, and %d others; the state has %v and %v, and %d", seed, p.Cause, f.Outcome, gotWas, n.Node, gotIs, n.Others, was, is, others)
			}
			seen["ended"] += len(n.Ended)
			seen["stay"] += len(n.Stay)
			seen["others"] += n.Others
		}
		for n := range state.All[*object.Node](before, object.KindNode) {
			was, _ := occupants(before, n.Name, p.Stacks())
			if is, _ := occupants(fork.Snapshot(), n.Name, p.Stacks()); !listed[n.Name] && !slices.Equal(was, is) {
				t.Errorf("seed %d: pods of %s change, and the forecast does not list it", seed, n.Name)
			}
		}
		checkCurves(t, seed, &f, fork.Snapshot())
	}
	t.Log(seen)
	for _, what := range []string{"apply healthy", "apply failed", "destroy healthy", "drain healthy", "node-loss healthy", "restart healthy", "scale healthy", "restore healthy", "ended", "stay", "others"} {
		if seeds.Standard() && seen[what] == 0 {
			t.Errorf("no plan was %q: this proves little", what)
		}
	}
}

func podRef(name string) object.Ref {
	return object.Ref{Kind: object.KindPod, Namespace: "default", Name: name[len("default/"):]}
}

// checkCurves compares a forecast's readiness with its steps, and with the state in the end.
func checkCurves(t *testing.T, seed uint64, f *object.Forecast, end *state.Snapshot) {
	t.Helper()
	moved := map[object.Ref]bool{}
	for _, s := range f.Steps {
		if s.Op == object.StepStart || s.Op == object.StepStop {
			moved[s.Workload] = true
		}
	}
	ready, updated := map[object.Ref]int{}, map[object.Ref]int{}
	started := map[object.Ref]bool{}
	for _, s := range f.Steps {
		if s.Op == object.StepStart {
			started[s.Ref] = true
		}
	}
	for p := range state.All[*object.Pod](end, object.KindPod) {
		if !serves(p) {
			continue
		}
		top := p.Ref()
		for o, ok := end.Get(p.Owner); ok; o, ok = end.Get(o.Head().Owner) {
			top = o.Ref()
		}
		ready[top]++
		if started[p.Ref()] {
			updated[top]++
		}
	}
	for _, c := range f.Readiness {
		delete(moved, c.Workload)
		if c.Points[0].At != 0 || !slices.IsSortedFunc(c.Points, func(a, b object.ReadinessPoint) int {
			if a.At < b.At {
				return -1
			}
			return 1
		}) {
			t.Errorf("seed %d: the points of %s are not moments that follow each other: %v", seed, c.Workload, c.Points)
		}
		if last := c.Points[len(c.Points)-1]; last.Ready != ready[c.Workload] || last.Updated != updated[c.Workload] {
			t.Errorf("seed %d: %s ends with %d ready and %d updated, not %+v", seed, c.Workload, ready[c.Workload], updated[c.Workload], last)
		}
		for _, a := range f.Lowest {
			lowest := slices.MinFunc(c.Points, func(a, b object.ReadinessPoint) int { return a.Ready - b.Ready })
			if a.Workload == c.Workload && lowest.Ready != a.Ready {
				t.Errorf("seed %d: %s falls to %d, and its curve to %+v", seed, c.Workload, a.Ready, lowest)
			}
		}
	}
	for r := range moved {
		t.Errorf("seed %d: pods of %s come or go, and it has no curve", seed, r)
	}
}
