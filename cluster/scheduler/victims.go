package scheduler

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// candidate is a preemptible pod, with the facts that are the same for every pod that wants its room.
type candidate struct {
	pod           *object.Pod
	workload      object.Ref
	own, approved int // its priority within its namespace, and against other namespaces
	reluctance    int // 0 if a plan names it as a victim, 1 if it is not ready, and otherwise 2
	budgeted      bool
	spare         int // how many pods its budget and its majority can spare, if it is budgeted
}

// victim is a candidate for one class.
type victim struct {
	*candidate
	priority int
}

// isPreemptible reports whether a pod can run elsewhere or later. Nothing replaces a pod without an owner, the room
// of a pod with local data stays reserved, an apply waits for the end of its jobs and checks, and a one-off command
// cannot be repeated.
func isPreemptible(v *state.Snapshot, p *object.Pod) bool {
	if p.Spec.Stop || p.Terminal() || p.Owner.IsZero() || p.Owner.Kind.PerNode() || p.Owner.Kind.Owns() != object.KindPod || p.Tied() {
		return false
	}
	job, ok := state.Find[*object.Job](v, p.Owner)
	return !ok || !job.Spec.ByApply() && job.Spec.OneOff == nil
}

// candidatesOn returns the preemptible pods of a node. It reads them once for all classes.
func (w *writer) candidatesOn(node string) []candidate {
	v := w.v
	all, known := w.candidates[node]
	if known {
		return all
	}
	for p := range v.PodsOn(node) {
		t := v.Template(p)
		if t == nil || !isPreemptible(v, p) {
			continue
		}
		x := candidate{
			pod: p, workload: v.WorkloadOf(p), own: v.Priority(p.Namespace, t), approved: v.ApprovedPriority(p.Namespace, t),
			reluctance: 2, budgeted: !p.Status.Ready && restoresBudget(v, p),
		}
		for _, workload := range v.LimitedBy(spare.Stop{Cause: spare.Preemption, Pods: []*object.Pod{p}}) {
			x.spare, x.budgeted = v.Census(workload, nil, nil).Spare(spare.Preemption)
		}
		if w.orders.isVictim(p) {
			x.reluctance = 0
		} else if !p.Status.Ready {
			x.reluctance = 1
		}
		all = append(all, x)
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.reluctance, b.reluctance), cmp.Compare(b.pod.Spec.Ordinal, a.pod.Spec.Ordinal))
	})
	w.candidates[node] = all
	return all
}

// lowerPods returns the candidates on a node whose priority is below that of a search, in three lists: those that it
// may preempt, with the first to stop at the front; those that a budget protects; and those that it may not preempt
// because its namespace has no limit for priorities. Pods of its own workload are in no list, because its update
// strategy decides when those stop.
func (w *writer) lowerPods(x *search, node string) (allowed, protected, foreign []victim) {
	all, gone := w.candidatesOn(node), w.ending[node]
	allowed = make([]victim, 0, len(all))
	for i := range all {
		y, near := victim{&all[i], all[i].approved}, all[i].pod.Namespace == x.workload.Namespace
		if near {
			y.priority = y.own
		}
		switch {
		case y.priority >= x.priority || y.workload == x.workload || slices.ContainsFunc(gone, func(e boundPod) bool { return e.pod == y.pod }):
		case near || x.approved:
			allowed = append(allowed, y)
		default:
			foreign = append(foreign, y)
		}
	}
	slices.SortStableFunc(allowed, func(a, b victim) int { return cmp.Compare(a.priority, b.priority) })
	taken := state.Disruptions{}
	allowed = slices.DeleteFunc(allowed, func(y victim) bool {
		if y.budgeted && (y.spare == 0 || w.disrupted[y.workload]+taken[y.workload] >= y.spare) {
			protected = append(protected, y)
			return true
		}
		if y.budgeted {
			taken[y.workload]++
		}
		return false
	})
	return allowed, protected, foreign
}

// optionOn returns the pods whose end lets a class fit on a node. The option has no victims if there are none.
func (k *kernel) optionOn(w *writer, c *class, n int32, x *search) option {
	restore, _ := k.takeOff(w.v, w.ending[k.nodes[n].obj.Name])
	defer restore()
	return k.optionAmong(w, c, n, x)
}

const budgetObstacle = "a disruption budget keeps it from preempting pods of lower priority"

// obstacleAmong names what protects some pods.
func obstacleAmong(v *state.Snapshot, protected []victim) string {
	for _, x := range protected {
		if workload, _ := v.Get(x.workload); object.BudgetOf(workload) != nil {
			return budgetObstacle
		}
	}
	return "preempting pods of lower priority would cost a stateful set its majority"
}

// optionAmong is optionOn for a node from which the stopping pods have been taken off.
func (k *kernel) optionAmong(w *writer, c *class, n int32, x *search) option {
	allowed, protected, foreign := w.lowerPods(x, k.nodes[n].obj.Name)
	t := attempt{k: k, v: w.v, class: c, node: n}
	switch o := t.cheapest(allowed); {
	case o.victims != nil:
		return o
	case x.obstacle != budgetObstacle && len(protected) > 0 && t.first(slices.Concat(allowed, protected)).victims != nil:
		x.obstacle = obstacleAmong(w.v, protected)
	case x.obstacle == "" && len(foreign) > 0 && t.first(slices.Concat(allowed, protected, foreign)).victims != nil:
		x.obstacle = "it can preempt pods of other namespaces only if an administrator sets max_priority for the namespace " + c.namespace
	}
	return option{}
}

// restoresBudget reports whether an unready pod is starting for a workload with fewer ready pods than its budget requires,
// apart from those that leave. Otherwise each replacement of a protected pod could be preempted before it is ready.
func restoresBudget(v *state.Snapshot, p *object.Pod) bool {
	ready := *p
	ready.Status.Ready = true
	b, limited := v.BudgetFor(&ready)
	_, failing := p.Failing()
	return limited && !failing && b.Ready-v.PodSet(p.Owner).Count(state.PodLeaving) < b.Least
}

// attempt tries which pods of a node have to end for a class to fit there.
type attempt struct {
	k     *kernel
	v     *state.Snapshot
	class *class
	node  int32
	steps int
}

// maxSearchSteps bounds the search for a smaller set of victims on one node. Beyond it, the result is a set of which
// no pod can be spared.
const maxSearchSteps = 2000

func (t *attempt) fits() bool { return t.k.total(t.class, t.node) != none }

func (t *attempt) score() int64 { return t.k.total(t.class, t.node) - t.class.spreadScore(t.node) }

// mayFit reports whether the requests of up to count of the pods could cover what the node lacks.
func (t *attempt) mayFit(pods []victim, count int) bool {
	var sum, most object.Resource
	for _, x := range pods {
		sum.CPU, most.CPU = sum.CPU+x.pod.Spec.CPU, max(most.CPU, x.pod.Spec.CPU)
		sum.Memory, most.Memory = sum.Memory+x.pod.Spec.Memory, max(most.Memory, x.pod.Spec.Memory)
	}
	return t.k.nodes[t.node].wouldHold(t.class.shape, object.Resource{CPU: min(sum.CPU, most.CPU*object.CPU(count)), Memory: min(sum.Memory, most.Memory*object.Bytes(count))})
}

// cheapest returns the option with the fewest victims among those whose highest priority is as low as possible.
// The pods are sorted by priority.
func (t *attempt) cheapest(pods []victim) option {
	best := t.first(pods)
	if len(best.victims) <= 1 {
		return best
	}
	if i := slices.IndexFunc(pods, func(x victim) bool { return x.priority > best.victims[len(best.victims)-1].priority }); i >= 0 {
		pods = pods[:i]
	}
	for size := 1; size < len(best.victims); size++ {
		if o := t.subset(pods, size); o.victims != nil {
			return o
		}
	}
	if t.steps < maxSearchSteps {
		return best
	}
	share := func(x victim) float64 {
		s := t.class.shape
		return float64(x.pod.Spec.CPU)/float64(max(s.cpu, 1)) + float64(x.pod.Spec.Memory)/float64(max(s.memory, 1))
	}
	slices.SortStableFunc(pods, func(a, b victim) int { return cmp.Compare(share(b), share(a)) })
	return slices.MinFunc([]option{best, t.first(pods)}, t.class.compareOptions)
}

// first takes pods in their order until the class fits, and then lets as many as possible stay, beginning with the last.
func (t *attempt) first(pods []victim) option {
	o := option{node: t.node}
	if !t.mayFit(pods, len(pods)) {
		return o
	}
	lifted := make([]*class, 0, 32)
	for len(lifted) < len(pods) && !t.fits() {
		lifted = append(lifted, t.k.lift(t.v, pods[len(lifted)].pod, t.node))
	}
	if t.fits() {
		for i, c := range slices.Backward(lifted) {
			if c != nil && !t.k.nodes[t.node].wouldHold(t.class.shape, object.Resource{CPU: -c.key.cpu, Memory: -c.key.memory}) {
				o.victims = slices.Insert(o.victims, 0, pods[i]) // its requests alone rule out that it stays
			} else if t.k.putBack(t.node, c); t.fits() {
				lifted[i] = nil
			} else {
				t.k.add(c, t.node, -1)
				o.victims = slices.Insert(o.victims, 0, pods[i])
			}
		}
		o.score = t.score()
	}
	t.k.putBack(t.node, lifted...)
	return o
}

// subset returns the first option with a number of victims, if there is one.
func (t *attempt) subset(pods []victim, size int) option {
	if t.fits() {
		return option{t.node, []victim{}, t.score()}
	}
	tried := make([]*class, 0, 32) // pods of one class are interchangeable
	for i := 0; size > 0 && i < len(pods) && t.steps < maxSearchSteps && t.mayFit(pods[i:], size); i++ {
		c := t.k.classOn(t.v, pods[i].pod, t.node)
		if c == nil || slices.Contains(tried, c) {
			continue
		}
		tried = append(tried, c)
		t.steps++
		t.k.add(c, t.node, -1)
		o := t.subset(pods[i+1:], size-1)
		if t.k.putBack(t.node, c); o.victims != nil {
			o.victims = slices.Insert(o.victims, 0, pods[i])
			return o
		}
	}
	return option{}
}
