package scheduler

import (
	"cmp"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// victim is a pod that could be preempted.
type victim struct {
	pod      *object.Pod
	class    *class
	priority int
}

// isPreemptible reports whether a pod can run elsewhere or later. Nothing replaces a pod without an owner, the room
// of a pod with local data stays reserved, and an apply waits for the end of its jobs and checks.
func isPreemptible(v *state.Snapshot, p *object.Pod) bool {
	if p.Spec.Stop || p.Terminal() || p.Owner.IsZero() || p.Owner.Kind.PerNode() || p.Owner.Kind.Owns() != object.KindPod || p.Tied() {
		return false
	}
	job, ok := state.Find[*object.Job](v, p.Owner)
	return !ok || !job.Spec.ByApply()
}

// lowerPods returns the preemptible pods on a node whose priority is below that of a class, those to stop first at
// the front. foreign are those that the class may not preempt, because its namespace has no limit for priorities. Pods
// of its own workload are in neither list, because its update strategy decides when those stop.
func (k *kernel) lowerPods(w *writer, c *class, n int32) (allowed, foreign []victim) {
	v := w.v
	own := v.Priority(c.namespace, c.key.tmpl)
	_, limited := v.PriorityLimit(c.namespace)
	workload := c.key.set
	if set, ok := v.Get(workload); ok {
		workload = v.WorkloadOf(set)
	}
	for p := range v.PodsOn(k.nodes[n].obj.Name) {
		t := v.Template(p)
		if t == nil {
			continue
		}
		priority := v.ApprovedPriority(p.Namespace, t)
		if p.Namespace == c.namespace {
			priority = v.Priority(p.Namespace, t)
		}
		switch {
		case priority >= own || !isPreemptible(v, p) || v.WorkloadOf(p) == workload:
		case limited || p.Namespace == c.namespace:
			allowed = append(allowed, victim{p, k.classOn(n, p, t), priority})
		default:
			foreign = append(foreign, victim{p, k.classOn(n, p, t), priority})
		}
	}
	reluctance := func(x victim) int {
		switch {
		case w.orders.isVictim(x.pod):
			return 0
		case !x.pod.Status.Ready:
			return 1
		}
		return 2
	}
	slices.SortFunc(allowed, func(a, b victim) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(reluctance(a), reluctance(b)), cmp.Compare(b.pod.Spec.Ordinal, a.pod.Spec.Ordinal), a.pod.Ref().Compare(b.pod.Ref()))
	})
	return allowed, foreign
}

// optionOn returns the fewest pods whose end lets a class fit on a node. The option has no victims if there are none.
func (k *kernel) optionOn(w *writer, c *class, n int32, x *search) option {
	ending := w.ending[k.nodes[n].obj.Name]
	restore, _ := k.takeOff(w.v, ending)
	defer restore()
	return k.optionAmong(w, c, n, x, ending)
}

// optionAmong is optionOn for a node from which some pods have been taken off.
func (k *kernel) optionAmong(w *writer, c *class, n int32, x *search, gone []boundPod) option {
	all, foreign := k.lowerPods(w, c, n)
	if len(all)+len(foreign) == 0 {
		return option{}
	}
	all = slices.DeleteFunc(all, func(y victim) bool {
		return slices.ContainsFunc(gone, func(e boundPod) bool { return e.pod == y.pod })
	})
	disrupted := maps.Clone(w.disrupted)
	spare := slices.DeleteFunc(slices.Clone(all), func(y victim) bool {
		_, ok := disrupted.Add(w.v, y.pod)
		return !ok || restoresBudget(w.v, y.pod)
	})
	t := attempt{k: k, class: c, node: n}
	switch {
	case t.fitsWithout(spare):
		victims := t.fewest(spare)
		defer t.putBack(t.remove(victims)...)
		return option{n, victims, k.total(c, n)}
	case len(spare) < len(all) && t.fitsWithout(all):
		x.obstacle = "a disruption budget keeps it from preempting pods of lower priority"
	case x.obstacle == "" && len(foreign) > 0 && t.fitsWithout(append(all, foreign...)):
		x.obstacle = "it can preempt pods of other namespaces only if an administrator sets max_priority for the namespace " + c.namespace
	}
	return option{}
}

// restoresBudget reports whether a pod is starting for a workload that has fewer ready pods than its budget requires,
// apart from those that leave. Otherwise each replacement of a protected pod could be preempted before it is ready.
func restoresBudget(v *state.Snapshot, p *object.Pod) bool {
	ready := *p
	ready.Status.Ready = true
	b, limited := v.BudgetFor(&ready)
	_, failing := p.Failing()
	return limited && !failing && !p.Status.Ready && b.Ready-v.PodSet(p.Owner).Count(state.PodLeaving) < b.Least
}

// attempt tries which pods of a node have to end for a class to fit there.
type attempt struct {
	k     *kernel
	class *class
	node  int32
	steps int
}

// maxSearchSteps bounds the search for a smaller set of victims on one node. Beyond it, the result is a set of which
// no pod can be spared.
const maxSearchSteps = 2000

func (t *attempt) fits() bool { return t.k.total(t.class, t.node) != none }

// remove takes pods off the node, and returns those that were on it.
func (t *attempt) remove(pods []victim) []victim {
	return slices.DeleteFunc(slices.Clone(pods), func(x victim) bool { return !t.k.unbind(x.class, t.node) })
}

func (t *attempt) putBack(pods ...victim) {
	for _, x := range pods {
		t.k.bind(x.class, t.node)
	}
}

func (t *attempt) fitsWithout(pods []victim) bool {
	defer t.putBack(t.remove(pods)...)
	return t.fits()
}

// fewest returns the smallest subset of pods that is enough. All of them are.
func (t *attempt) fewest(pods []victim) []victim {
	best := t.spare(pods)
	if len(best) <= 1 {
		return best
	}
	share := func(x victim) float64 {
		s := t.class.shape
		return float64(x.pod.Spec.CPU)/float64(max(s.cpu, 1)) + float64(x.pod.Spec.Memory)/float64(max(s.memory, 1))
	}
	largest := slices.SortedStableFunc(slices.Values(pods), func(a, b victim) int { return cmp.Compare(share(b), share(a)) })
	if other := t.spare(largest); len(other) < len(best) {
		best = other
	}
	for size := 1; size < len(best); size++ {
		if found := t.subset(pods, size); found != nil {
			return found
		}
	}
	return best
}

// spare returns the pods that have to end if as many as possible stay, beginning with the last.
func (t *attempt) spare(pods []victim) (needed []victim) {
	for _, x := range slices.Backward(t.remove(pods)) {
		if t.putBack(x); !t.fits() {
			t.k.unbind(x.class, t.node)
			needed = append(needed, x)
		}
	}
	t.putBack(needed...)
	slices.Reverse(needed)
	return needed
}

// subset returns the first subset of a size that is enough, or nil.
func (t *attempt) subset(pods []victim, size int) []victim {
	var tried []*class // pods of one class are interchangeable
	for i, x := range pods {
		if t.steps >= maxSearchSteps || slices.Contains(tried, x.class) || !t.k.unbind(x.class, t.node) {
			continue
		}
		tried = append(tried, x.class)
		t.steps++
		var rest []victim
		if size > 1 {
			rest = t.subset(pods[i+1:], size-1)
		}
		enough := rest != nil || t.fits()
		if t.putBack(x); enough {
			return append([]victim{x}, rest...)
		}
	}
	return nil
}
