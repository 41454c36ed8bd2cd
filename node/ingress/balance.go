package ingress

import (
	"slices"
	"sync/atomic"

	"github.com/berthdev/berth/cluster/object"
)

// rotor distributes turns exactly by weight: among as many turns as the sum of the weights, each
// gets its weight, well mixed. It is kept when tables are replaced.
type rotor struct{ n atomic.Uint64 }

// next returns a number below sum; each comes once in sum calls. Successive numbers are a golden
// section apart, so that the turns of one weight do not come in a row.
func (r *rotor) next(sum int) int {
	if sum <= 1 {
		return 0
	}
	return int((r.n.Add(1) - 1) % uint64(sum) * uint64(stride(sum)) % uint64(sum))
}

// stride returns a number near 0.618·sum that has no common divisor with it.
func stride(sum int) int {
	for s := max(1, sum*618/1000); ; s++ {
		if gcd(s, sum) == 1 {
			return s
		}
	}
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// target is a pod for a path, with its metrics there.
type target struct {
	up *upstream
	*series
}

// share is a group of a service's pods with a weight; a service without shares has one with all
// pods.
type share struct {
	weight  int
	targets []target
}

// pool has the pods behind a port of a service.
type pool struct {
	service string
	port    object.PortRef
	lacks   string // why there are none, for messages
	shares  []share
	turn    *rotor // for shares
	start   *rotor // for targets
	gap     *gap
}

// pick chooses a pod: first a share by weight, skipping shares without available pods, then the pod
// with the fewest requests in progress, taking turns if several have as few. Equally fast pods get
// equal parts; a slow one gets fewer. Pods in tried are skipped. So are unreachable pods, unless no
// other is left. It returns nil if there is none.
func (p *pool) pick(tried []*upstream) *target {
	if t := p.pickExcept(exclusion{tried: tried, unreachable: true}); t != nil {
		return t
	}
	return p.pickExcept(exclusion{tried: tried})
}

// exclusion selects the pods that a choice skips.
type exclusion struct {
	tried       []*upstream
	unreachable bool
}

func (e exclusion) has(u *upstream) bool {
	return e.unreachable && u.unreachable.Load() || slices.Contains(e.tried, u)
}

func (p *pool) pickExcept(skip exclusion) *target {
	sum, last := 0, -1
	for i := range p.shares {
		if s := &p.shares[i]; s.weight > 0 && s.available(skip) {
			sum += s.weight
			last = i
		}
	}
	if last < 0 {
		return nil
	}
	chosen := last
	if sum > p.shares[last].weight { // there is more than one
		turn := p.turn.next(sum)
		for i := range p.shares {
			s := &p.shares[i]
			if s.weight <= 0 || !s.available(skip) {
				continue
			}
			if turn -= s.weight; turn < 0 {
				chosen = i
				break
			}
		}
	}
	return p.shares[chosen].least(p.start, skip)
}

func (s *share) available(skip exclusion) bool {
	return slices.ContainsFunc(s.targets, func(t target) bool { return !skip.has(t.up) })
}

func (s *share) least(start *rotor, skip exclusion) *target {
	n := len(s.targets)
	at := 0
	if n > 1 {
		at = int((start.n.Add(1) - 1) % uint64(n))
	}
	var best *target
	var fewest int64
	for range n {
		t := &s.targets[at]
		if at++; at == n {
			at = 0
		}
		if skip.has(t.up) {
			continue
		}
		if busy := t.up.active.Load(); best == nil || busy < fewest {
			if best, fewest = t, busy; busy == 0 {
				break
			}
		}
	}
	return best
}

// named returns the pod for a sticky cookie. It does not return pods whose share has weight 0,
// since their clients should move to others.
func (p *pool) named(cookie string, tried []*upstream) *target {
	for i := range p.shares {
		if p.shares[i].weight <= 0 {
			continue
		}
		for j := range p.shares[i].targets {
			if t := &p.shares[i].targets[j]; t.up.cookie == cookie && !t.up.unreachable.Load() && !slices.Contains(tried, t.up) {
				return t
			}
		}
	}
	return nil
}

// backend is one of the services of a path.
type backend struct {
	*pool
	weight         int
	header, cookie *condition
}

// condition is a condition NAME or NAME=VALUE.
type condition struct {
	name, value string
	any         bool
}
