package ingress

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

var bounds = object.TrafficBounds()

// tally counts the answers of the pods of one set, or those of one ingress, over all routes. A set has the kind
// replica_set whatever it is, because the ingress knows only the names of pods.
type tally struct {
	key       object.Ref
	users     int // number of series; guarded by metrics.mu
	all       atomic.Uint64
	errors    atomic.Uint64
	abandoned atomic.Uint64   // they are not among all
	took      []atomic.Uint64 // by bounds; the last one is for longer times

	visited   chan<- struct{} // Config.Visited; nil for an ingress
	lastVisit atomic.Int64    // in Unix seconds
}

// quietPeriod is a little shorter than the time without requests after which the masters shorten a check.
const quietPeriod = 4 * time.Minute

// tally returns the tally of a set or an ingress, or nil for a key without a name; m.mu is held.
func (m *metrics) tally(key object.Ref) *tally {
	if key.Name == "" {
		return nil
	}
	t := m.tallies[key]
	if t == nil {
		t = &tally{key: key, took: make([]atomic.Uint64, len(bounds)+1)}
		if key.Kind == object.KindReplicaSet {
			t.visited = m.visited
		}
		m.tallies[key] = t
	}
	t.users++
	return t
}

// release removes a tally with the last series of its set; m.mu is held.
func (m *metrics) release(t *tally) {
	if t == nil {
		return
	}
	if t.users--; t.users == 0 {
		delete(m.tallies, t.key)
	}
}

// observe counts a request. It ignores the duration of streams, and clients that have left without waiting.
func (t *tally) observe(status int, took time.Duration, streamed bool) {
	if t == nil {
		return
	}
	if status == statusGone {
		if took >= time.Second {
			t.abandoned.Add(1)
		}
		return
	}
	t.all.Add(1)
	if status >= 500 {
		t.errors.Add(1)
	}
	if !streamed {
		i, _ := slices.BinarySearch(bounds, took.Seconds())
		t.took[i].Add(1)
	}
	if t.visited != nil {
		t.noteVisit(time.Now())
	}
}

// noteVisit announces a request that ends a quiet period.
func (t *tally) noteVisit(now time.Time) {
	previous := time.Unix(t.lastVisit.Swap(now.Unix()), 0)
	if now.Sub(previous) < quietPeriod {
		return
	}
	select {
	case t.visited <- struct{}{}:
	default: // an announcement is already waiting
	}
}

func (m *metrics) totals() map[object.Ref]object.Sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[object.Ref]object.Sample, len(m.tallies))
	for k, t := range m.tallies {
		x := object.Sample{Errors: t.errors.Load(), Abandoned: t.abandoned.Load(), Took: make([]uint64, len(t.took))}
		x.Requests = t.all.Load() + x.Abandoned
		for i := range t.took {
			x.Took[i] = t.took[i].Load()
		}
		out[k] = x
	}
	return out
}

// Traffic returns what the pods of each set have answered since the server was opened, sorted by
// namespace and name. The counters of a set never decrease until it is forgotten.
func (s *Server) Traffic() []object.SetTraffic {
	out := []object.SetTraffic{}
	for of, x := range s.metrics.totals() {
		if of.Kind == object.KindReplicaSet {
			out = append(out, object.SetTraffic{Namespace: of.Namespace, Set: of.Name, Requests: x.Requests - x.Abandoned, Errors: x.Errors, Took: x.Took})
		}
	}
	slices.SortFunc(out, func(a, b object.SetTraffic) int {
		return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Set, b.Set))
	})
	return out
}
