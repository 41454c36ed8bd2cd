package state

import (
	"cmp"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// planIndexes are the indexes that let a plan, its forecast and a new scheduler read only the objects that
// concern them.
type planIndexes struct {
	byStack     sharedTree[stackEntry]
	unsteady    sharedTree[key] // see Unsteady
	steady      int             // see SteadyCount
	phases      phaseCounts
	byNamespace sharedTree[namespaceUsage]
	byTrait     sharedTree[link] // see traits.go
	bindings    bindingLog
}

// stackEntry is the position of one of a stack's objects in the table of its kind.
type stackEntry struct {
	stack string
	table int // see kindOrder
	key   key
}

func (a stackEntry) less(b stackEntry) bool {
	if c := cmp.Or(strings.Compare(a.stack, b.stack), a.table-b.table); c != 0 {
		return c < 0
	}
	return a.key.less(b.key)
}

// unownedPods is the name under which byStack also has all pods without an owner. No stack has this name.
const unownedPods = "\x00"

type namespaceUsage struct {
	namespace string
	Usage
}

func newPlanIndexes() planIndexes {
	return planIndexes{
		byStack: newSharedTree(stackEntry.less), unsteady: newSharedTree(key.less), byTrait: newSharedTree(link.less),
		byNamespace: newSharedTree(func(a, b namespaceUsage) bool { return a.namespace < b.namespace }),
	}
}

// publish returns the indexes for a snapshot. They share the trees of the last one where nothing has changed.
func (x *planIndexes) publish(last *planIndexes) planIndexes {
	out := *x
	out.byStack, out.unsteady = x.byStack.publish(last.byStack), x.unsteady.publish(last.unsteady)
	out.byNamespace, out.byTrait = x.byNamespace.publish(last.byNamespace), x.byTrait.publish(last.byTrait)
	return out
}

func (x *planIndexes) copy() planIndexes {
	out := *x
	out.byStack, out.unsteady, out.byNamespace, out.byTrait = x.byStack.copy(), x.unsteady.copy(), x.byNamespace.copy(), x.byTrait.copy()
	return out
}

// sharedTree is a tree that knows whether it has changed since it was last published.
type sharedTree[T any] struct {
	tree[T]
	changed bool
}

func newSharedTree[T any](less func(a, b T) bool) sharedTree[T] {
	return sharedTree[T]{tree: newTree(6, less)}
}

// put adds or replaces an item, or removes it.
func (t *sharedTree[T]) put(item T, present bool) {
	if t.changed = true; present {
		t.Set(item)
	} else {
		t.Delete(item)
	}
}

func (t *sharedTree[T]) copy() sharedTree[T] { return sharedTree[T]{tree: t.Copy()} }

func (t *sharedTree[T]) publish(last sharedTree[T]) sharedTree[T] {
	if !t.changed {
		return last
	}
	t.changed = false
	return t.copy()
}

// update updates the indexes for one write, which the tables of v contain already.
func (x *planIndexes) update(v *Snapshot, r object.Ref, before, after object.Object) {
	if was, is := stackOf(before), stackOf(after); was != is {
		table, _ := orderOf(r.Kind)
		if was != "" {
			x.byStack.put(stackEntry{was, table, keyAt(r)}, false)
		}
		if is != "" {
			x.byStack.put(stackEntry{is, table, keyAt(r)}, true)
		}
	}
	switch r.Kind {
	case object.KindPod:
		old, _ := before.(*object.Pod)
		now, _ := after.(*object.Pod)
		x.updatePod(r, old, now)
		x.updatePodTraits(v, r, old, now)
	case object.KindTemplate:
		x.replaceTraits(r, traitsOfTemplate(before), traitsOfTemplate(after))
		if before == nil || after == nil {
			for p := range v.PodsFrom(r) {
				x.bindings.add(p.Ref(), p.Spec.Node)
			}
		}
	case object.KindVolume:
		x.replaceTraits(r, traitsOfVolume(before), traitsOfVolume(after))
		x.updateVacancy(v, r)
	case object.KindEvent:
		x.replaceTraits(r, traitsOfEvent(before), traitsOfEvent(after))
	}
}

func (x *planIndexes) updatePod(r object.Ref, old, now *object.Pod) {
	if is := isUnowned(now); is != isUnowned(old) {
		x.byStack.put(stackEntry{unownedPods, kindOrder[object.KindPod], keyAt(r)}, is)
	}
	if is := isUnsteady(now); is != isUnsteady(old) {
		x.unsteady.put(keyAt(r), is)
	}
	x.phases = x.phases.after(old, now)
	if isSteady(old) {
		x.steady--
	}
	if isSteady(now) {
		x.steady++
	}
	if was, is := admittedUsage(old), admittedUsage(now); was != is {
		u, _ := x.byNamespace.Get(namespaceUsage{namespace: r.Namespace})
		u = namespaceUsage{r.Namespace, Usage{CPU: u.CPU + is.CPU - was.CPU, Memory: u.Memory + is.Memory - was.Memory, Pods: u.Pods + is.Pods - was.Pods}}
		x.byNamespace.put(u, u.Pods > 0)
	}
	if from, to := usageOfPod(old), usageOfPod(now); from != to || regrouped(old, now) {
		if from.node != to.node {
			x.bindings.add(r, from.node)
		}
		x.bindings.add(r, to.node)
	}
}

func stackOf(o object.Object) string {
	if o == nil {
		return ""
	}
	return o.Head().Stack
}

func isUnowned(p *object.Pod) bool { return p != nil && p.Owner.IsZero() }

func isSteady(p *object.Pod) bool {
	return p != nil && p.Spec.Node != "" && p.Status.Phase == object.PodRunning && p.Status.Ready && !p.Spec.Stop && !p.IsRun()
}

func isUnsteady(p *object.Pod) bool { return p != nil && !p.Terminal() && !isSteady(p) }

// admittedUsage returns what a pod counts for in its namespace: nothing if it has ended or has not been
// admitted yet.
func admittedUsage(p *object.Pod) Usage {
	if p == nil || !p.UsesQuota() {
		return Usage{}
	}
	return Usage{CPU: p.Spec.CPU, Memory: p.Spec.Memory, Pods: 1}
}
