package scheduler

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// estimate returns the cpu and memory that a score assumes for a pod: a pod without requests uses
// some all the same. The amounts are those of Kubernetes.
func estimate(cpu object.CPU, memory object.Bytes) (object.CPU, object.Bytes) {
	return cmp.Or(cpu, 100), cmp.Or(memory, 200<<20)
}

// share returns how much of the node is used with a pod of the shape, in thousandths.
func (x *node) share(s *shape) int64 {
	cpu, memory := estimate(s.cpu, s.memory)
	cpu, memory = cpu+x.counts.CPU, memory+x.counts.Memory
	return min(1000, (int64(cpu)*x.cpu>>32+int64(memory>>10)*x.memory>>32)/2)
}

// utilizationScore returns what a node gets for being used by so many thousandths.
func (w *weights) utilizationScore(used int64) int64 {
	if !w.binpack {
		used = 1000 - used
	}
	return w.utilization * used
}

// podPenalty returns what is subtracted for the number of pods on a node: enough to decide between
// otherwise equal nodes, unless the fullest one is to be taken.
func (w *weights) podPenalty(x *node) int64 {
	if w.binpack {
		return 0
	}
	return int64(x.used.Pods)
}

// score returns the score of a node for a class without the part term, or none.
func (k *kernel) score(c *class, n int32) int64 {
	s, x := c.shape, &k.nodes[n]
	score := s.static[n]
	if score == none {
		return none
	}
	cpu, memory := x.used.CPU+s.cpu, x.used.Memory+s.memory
	if (cpu > x.has.CPU && s.cpu > 0) || (memory > x.has.Memory && s.memory > 0) || (x.has.Pods > 0 && x.used.Pods >= x.has.Pods) {
		return none
	}
	for _, p := range s.ports {
		if slices.Contains(x.ports, p) {
			return none
		}
	}
	if short, _ := x.deviceShortage(s); short != "" {
		return none
	}
	score += s.weights.utilizationScore(x.share(s)) - s.weights.podPenalty(x)
	if s.spreadNode != 0 {
		score -= s.spreadNode * int64(c.set.nodes[n])
	}
	for _, w := range c.avoids {
		if w.zone {
			continue
		}
		if m := w.matched.nodes[n]; m > 0 {
			if w.prefer == 0 {
				return none
			}
			score -= w.prefer * int64(m)
		}
	}
	for _, t := range c.avoidedBy {
		if !t.zone && t.holders.nodes[n] > 0 {
			return none
		}
	}
	return score
}

// spreadScore returns what a node loses for the pods of the class's set in its domains.
func (c *class) spreadScore(n int32) (score int64) {
	for _, x := range c.shape.spread {
		score -= x.weight * int64(c.set.in(x.d)[x.d.of[n]])
	}
	return score
}

// partScore returns the term that all nodes of a part have in common, or none.
func (k *kernel) partScore(c *class, p *part) int64 {
	n := p.nodes[0]
	score := c.spreadScore(n)
	if len(c.avoids)+len(c.avoidedBy) == 0 {
		return score
	}
	zone := k.domain("zone")
	for _, w := range c.avoids {
		if !w.zone {
			continue
		}
		if m := w.matched.in(zone)[zone.of[n]]; m > 0 {
			if w.prefer == 0 {
				return none
			}
			score -= w.prefer * int64(m)
		}
	}
	for _, t := range c.avoidedBy {
		if t.zone && t.holders.in(zone)[zone.of[n]] > 0 {
			return none
		}
	}
	return score
}

// total returns the whole score of a node, which best maximises, or none.
func (k *kernel) total(c *class, n int32) int64 {
	k.ensureStaticScores(c.shape)
	local := k.score(c, n)
	common := k.partScore(c, &c.shape.partition.parts[c.shape.partition.part[n]])
	if local == none || common == none {
		return none
	}
	return local + common
}
