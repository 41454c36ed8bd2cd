package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// whole is a whole node in the shares that Even uses, and tolerance how far above the mean a node
// may be before pods are moved off it.
const (
	whole     = 100_000
	tolerance = whole / 20
)

// amounts are cpu, memory in KiB, and pods.
type amounts [3]int64

func amountsOf(u state.Usage) amounts {
	return amounts{int64(u.CPU), int64(u.Memory >> 10), int64(u.Pods)}
}

// imbalance returns the cost of the use of one node: the sum of the squared shares. Its sum over
// all nodes is least when all are used alike.
func imbalance(used, has amounts) int64 {
	var sum int64
	for i := range used {
		if has[i] > 0 {
			share := used[i] * whole / has[i]
			sum += share * share
		}
	}
	return sum
}

func (a amounts) plus(b amounts, sign int64) amounts {
	for i := range a {
		a[i] += sign * b[i]
	}
	return a
}

// Even returns which pods to move, and where, for the pods of each set to be spread and nodes to be
// more evenly used. may selects the pods that can be moved, and most limits their number. Each step
// takes the pod whose move helps most. A replacement starts before the pod that it replaces ends, so
// each is placed with all of those still there. Only nodes that take pods count. Unless it improves
// the spread, a pod leaves only a node that is more than a twentieth above the mean in cpu, memory or
// number of pods. Nothing is written, and equal snapshots give equal results.
func (s *Scheduler) Even(v *state.Snapshot, most int, may func(*object.Pod) bool) []object.Placement {
	return s.findMoves(v, most, may, false)
}

// Spread is Even with only the moves that improve the spread of a set.
func (s *Scheduler) Spread(v *state.Snapshot, most int, may func(*object.Pod) bool) []object.Placement {
	return s.findMoves(v, most, may, true)
}

func (s *Scheduler) findMoves(v *state.Snapshot, most int, may func(*object.Pod) bool, onlySpread bool) []object.Placement {
	s.sync(v)
	k := s.kernel
	e := balancer{k: k, sets: map[*tally]*tally{}, used: make([]amounts, len(k.nodes)), has: make([]amounts, len(k.nodes)), takesPods: make([]bool, len(k.nodes)), groups: make([][]*group, len(k.nodes))}
	for n := range k.nodes {
		x := &k.nodes[n]
		if e.takesPods[n] = x.obj.Status.Condition == object.NodeReady && !x.obj.Spec.Unschedulable && !x.obj.Spec.Drain; !e.takesPods[n] {
			continue
		}
		e.used[n], e.has[n] = amountsOf(x.used), amountsOf(x.has)
		byClass := map[*class]*group{}
		for p := range v.PodsOn(x.obj.Name) {
			t := v.Template(p)
			if t == nil || !may(p) {
				continue
			}
			c := k.class(p, t)
			if byClass[c] == nil {
				byClass[c] = &group{class: c, asks: amounts{int64(p.Spec.CPU), int64(p.Spec.Memory >> 10), 1}}
				e.groups[n] = append(e.groups[n], byClass[c])
			}
			byClass[c].pods = append(byClass[c].pods, p.Ref())
		}
	}
	var out []object.Placement
	for len(out) < most {
		from, g, to := e.nextMove()
		if g == nil || onlySpread && e.spreadGain(g.class, from, to) <= 0 {
			break
		}
		out = append(out, object.Placement{Pod: g.pods[0], Node: k.nodes[to].obj.Name, Workload: g.class.key.set})
		g.pods = g.pods[1:]
		e.used[from], e.used[to] = e.used[from].plus(g.asks, -1), e.used[to].plus(g.asks, 1)
		e.remaining(g.class).add(from, -1)
		e.remaining(g.class).add(to, 1)
		k.bind(g.class, to)
	}
	s.kernel = nil // it contains replacements that the snapshot does not have
	return out
}

// group is the equal pods of a node that may be moved, in order.
type group struct {
	class *class
	asks  amounts
	pods  []object.Ref
}

// balancer has the nodes with their use as it would be after the moves so far.
type balancer struct {
	k         *kernel
	used, has []amounts
	takesPods []bool
	groups    [][]*group
	sets      map[*tally]*tally // see remaining
}

// nextMove returns the move that improves the spread of a set most, or else the balance of the nodes, with a nil
// group if none does. No move makes the spread worse.
func (e *balancer) nextMove() (from int32, best *group, to int32) {
	mean := e.mean()
	targets := map[*class]int32{}
	var mostSpread, most int64
	for n := range e.groups {
		above := e.isAboveMean(n, mean)
		for _, g := range e.groups[n] {
			if len(g.pods) == 0 || !above && !e.isCrowded(g.class, int32(n)) {
				continue
			}
			b, known := targets[g.class]
			if !known {
				b, _ = e.k.best(g.class)
				targets[g.class] = b
			}
			if b < 0 || int(b) == n || !e.takesPods[b] {
				continue
			}
			gain := imbalance(e.used[n], e.has[n]) + imbalance(e.used[b], e.has[b]) -
				imbalance(e.used[n].plus(g.asks, -1), e.has[n]) - imbalance(e.used[b].plus(g.asks, 1), e.has[b])
			spread := e.spreadGain(g.class, int32(n), b)
			if spread > mostSpread || spread == mostSpread && gain > most && (above || spread > 0) {
				from, best, to, mostSpread, most = int32(n), g, b, spread, gain
			}
		}
	}
	return from, best, to
}

// mean returns the used share of all nodes together.
func (e *balancer) mean() (mean amounts) {
	var used, has amounts
	for n := range e.takesPods {
		if e.takesPods[n] {
			used, has = used.plus(e.used[n], 1), has.plus(e.has[n], 1)
		}
	}
	for i := range mean {
		for has[i] > 1<<40 { // a large cluster's memory, by whole, is too much for 64 bits
			used[i], has[i] = used[i]/2, has[i]/2
		}
		if has[i] > 0 {
			mean[i] = used[i] * whole / has[i]
		}
	}
	return mean
}

// isAboveMean reports whether a node's use exceeds the mean by more than the tolerance.
func (e *balancer) isAboveMean(n int, mean amounts) bool {
	if !e.takesPods[n] {
		return false
	}
	for i := range mean {
		if e.has[n][i] > 0 && e.used[n][i]*whole/e.has[n][i] > mean[i]+tolerance {
			return true
		}
	}
	return false
}
