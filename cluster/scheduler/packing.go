package scheduler

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// maxPackingSteps bounds the work of one packing, however often it is asked. A step looks at one node or one lot.
const maxPackingSteps = 100_000

// packing decides whether some pods fit on the nodes together, by their CPU and memory. It answers no only if it has
// ruled out every arrangement, so a search that runs out of steps answers yes.
type packing struct {
	room  []object.Resource // by node
	open  []int32           // the nodes with room for one of the pods
	lots  []lot             // the largest pods first
	steps int
}

// lot is a number of equal pods.
type lot struct {
	set    object.Ref // their owner, if it is known
	size   object.Resource
	count  int
	allows func(node int32) bool
}

func newPacking(room []object.Resource, lots []lot) *packing {
	slices.SortStableFunc(lots, func(a, b lot) int { return compareSizes(b.size, a.size) })
	p := &packing{room: room, lots: lots}
	for n := range room {
		if slices.ContainsFunc(lots, func(x lot) bool { return covers(room[n], x.size) }) {
			p.open = append(p.open, int32(n))
		}
	}
	return p
}

// mayFit reports whether all pods may fit.
func (p *packing) mayFit() bool { return p.mayFitFrom(0) }

// mayFitAfter reports whether the other pods may still fit if a pod of a set takes room that a node has for it.
func (p *packing) mayFitAfter(set object.Ref, size object.Resource, node int32) bool {
	own := &lot{size: size} // the set may already have all the pods that it needs
	if i := slices.IndexFunc(p.lots, func(x lot) bool { return x.set == set && x.count > 0 }); i >= 0 {
		own = &p.lots[i]
	}
	p.put(own, node, 1)
	defer p.put(own, node, -1)
	return p.mayFit()
}

// mayFitFrom reports whether the lots from an index on may fit.
func (p *packing) mayFitFrom(first int) bool {
	if first == len(p.lots) || p.steps > maxPackingSteps {
		return true
	}
	return p.haveSlots(p.lots[first:]) && p.search(first, p.open)
}

// search tries the arrangements of one lot on some nodes, each with those of the later lots. Equal pods are
// interchangeable, so none goes to an earlier node than the pod before it.
func (p *packing) search(index int, nodes []int32) bool {
	x := &p.lots[index]
	if x.count <= 0 {
		return p.mayFitFrom(index + 1)
	}
	for i, n := range nodes {
		if p.steps++; p.steps > maxPackingSteps {
			return true
		}
		if !covers(p.room[n], x.size) || !x.allows(n) {
			continue
		}
		p.put(x, n, 1)
		fits := p.search(index, nodes[i:])
		p.put(x, n, -1)
		if fits {
			return true
		}
	}
	return false
}

// haveSlots ends most hopeless searches early. It reports whether the nodes could hold the pods of each lot together with
// all larger pods, if those were only as large.
func (p *packing) haveSlots(lots []lot) bool {
	p.steps += len(lots) * len(lots)
	for _, x := range lots {
		needed := 0
		for _, other := range lots {
			if covers(other.size, x.size) {
				needed += max(0, other.count)
			}
		}
		for i := 0; i < len(p.open) && needed > 0; i++ {
			p.steps++
			needed -= slotsIn(p.room[p.open[i]], x.size, needed)
		}
		if needed > 0 {
			return false
		}
	}
	return true
}

// put moves a number of pods from a lot to a node, or back if the number is negative.
func (p *packing) put(x *lot, node int32, pods int) {
	x.count -= pods
	p.room[node].CPU -= object.CPU(pods) * x.size.CPU
	p.room[node].Memory -= object.Bytes(pods) * x.size.Memory
}

// slotsIn returns how many pods of a size fit into some room, up to a number.
func slotsIn(room, size object.Resource, most int) int {
	if size.CPU > 0 {
		most = min(most, int(room.CPU/size.CPU))
	}
	if size.Memory > 0 {
		most = min(most, int(room.Memory/size.Memory))
	}
	return most
}

func covers(room, size object.Resource) bool {
	return room.CPU >= size.CPU && room.Memory >= size.Memory
}

// compareSizes orders requests by their CPU, and then by their memory.
func compareSizes(a, b object.Resource) int {
	return cmp.Or(cmp.Compare(a.CPU, b.CPU), cmp.Compare(a.Memory, b.Memory))
}
