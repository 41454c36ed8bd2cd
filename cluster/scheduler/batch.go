package scheduler

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
)

// batchSize is the number of changes at which a batch is full.
const batchSize = 512

// Batch is a part of a round's changes that can be committed or refused without the others.
type Batch struct {
	Changes object.Changeset
	pods    []object.Ref
}

// binding is the changes that must be committed together: those of a pod, its volumes and its
// events. Pods that mount a volume which the round writes are in one binding.
type binding struct {
	changes []object.Change
	expect  []object.Expectation
	pods    []object.Ref
}

// split divides the changes of a round into batches of whole bindings. A binding with a pod for
// which alone returns true has a batch to itself.
func split(c object.Changeset, alone func(pod object.Ref) bool) []Batch {
	bindings, common := bindingsOf(c)
	var out []Batch
	open := -1 // the batch that takes more bindings
	for _, x := range bindings {
		apart := false
		for _, p := range x.pods {
			apart = apart || alone(p)
		}
		i := open
		if apart || open < 0 || len(out[open].Changes.Changes) >= batchSize {
			i = len(out)
			out = append(out, Batch{Changes: object.Changeset{Author: c.Author, Reason: c.Reason, Time: c.Time, Expect: common[:len(common):len(common)]}})
		}
		if !apart {
			open = i
		}
		b := &out[i]
		b.Changes.Changes = append(b.Changes.Changes, x.changes...)
		b.Changes.Expect = append(b.Changes.Expect, x.expect...)
		b.pods = append(b.pods, x.pods...)
	}
	return out
}

// bindingsOf returns the bindings of a round in their order, and the expectations that are not about
// the volumes of a pod.
func bindingsOf(c object.Changeset) (bindings []*binding, common []object.Expectation) {
	first := make(map[object.Ref]int, len(c.Changes)) // the first change of each object
	for i := len(c.Changes) - 1; i >= 0; i-- {
		first[c.Changes[i].Ref] = i
	}
	groups := newGroups(len(c.Changes))
	mounts := map[object.Ref][]int{} // the changes of the pods that mount a volume
	preemptions := map[string]int{}  // by node: the change of a preempted or nominated pod
	for i, x := range c.Changes {
		groups.join(i, first[x.Ref])
		switch o := x.Object.Object.(type) {
		case *object.Pod:
			if o.Spec.Preempted || o.Spec.Node == "" && o.Spec.Nominated != "" { // only all of them make room
				node := cmp.Or(o.Spec.Node, o.Spec.Nominated)
				if at, ok := preemptions[node]; ok {
					groups.join(i, at)
				}
				preemptions[node] = i
			}
			for j := range o.Spec.Volumes {
				ref := o.Spec.Volumes[j].Ref(o.Namespace)
				mounts[ref] = append(mounts[ref], i)
				if at, written := first[ref]; written {
					groups.join(i, at)
				}
			}
		case *object.Revision: // it records the victims
			for _, at := range preemptions {
				groups.join(i, at)
			}
		case *object.Event: // about a pod, or about the owner of the pod before it
			if at, ok := first[o.Spec.About]; ok {
				groups.join(i, at)
			} else if i > 0 {
				groups.join(i, i-1)
			}
		}
	}
	byGroup := make([]*binding, len(c.Changes))
	for i, x := range c.Changes {
		g := groups.find(i)
		if byGroup[g] == nil {
			byGroup[g] = &binding{}
			bindings = append(bindings, byGroup[g])
		}
		b := byGroup[g]
		b.changes = append(b.changes, x)
		if x.Ref.Kind == object.KindPod && first[x.Ref] == i {
			b.pods = append(b.pods, x.Ref)
		}
	}
	for _, e := range c.Expect {
		if len(mounts[e.Ref]) == 0 {
			common = append(common, e)
		}
		for _, i := range mounts[e.Ref] {
			b := byGroup[groups.find(i)]
			b.expect = append(b.expect, e)
		}
	}
	return bindings, common
}

// groups is a disjoint-set forest: each element is the index of its parent.
type groups []int

func newGroups(n int) groups {
	g := make(groups, n)
	for i := range g {
		g[i] = i
	}
	return g
}

func (g groups) find(i int) int {
	for g[i] != i {
		g[i] = g[g[i]]
		i = g[i]
	}
	return i
}

func (g groups) join(a, b int) { g[g.find(a)] = g.find(b) }
