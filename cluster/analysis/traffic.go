package analysis

import (
	"maps"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// setRetention is how long a set's traffic is kept after its last request.
const setRetention = time.Hour

// Traffic sums up the reports of the nodes' ingresses since this master leads. Its methods may be
// called concurrently.
type Traffic struct {
	mu        sync.Mutex
	until     map[string]time.Time // by node: the newest report
	sets      map[setKey]*sum
	visited   map[string]time.Time // by namespace: when its last request was reported
	cleanedAt time.Time
}

type setKey struct{ namespace, set string }

type sum struct {
	object.SetTraffic
	last time.Time
}

// Reset drops the traffic of an earlier leadership.
func (t *Traffic) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reset()
}

func (t *Traffic) reset() {
	t.until = map[string]time.Time{}
	t.sets = map[setKey]*sum{}
	t.visited = map[string]time.Time{}
}

// Add adds a node's report, unless it has been added before.
func (t *Traffic) Add(node string, r *object.Traffic, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sets == nil {
		t.reset()
	}
	if !r.Until.After(t.until[node]) {
		return
	}
	t.until[node] = r.Until
	for _, x := range r.Sets {
		t.visited[x.Namespace] = now
		if len(x.Took) > len(object.TrafficBounds())+1 {
			continue // from a version with other bounds
		}
		k := setKey{x.Namespace, x.Set}
		s := t.sets[k]
		if s == nil {
			s = &sum{SetTraffic: object.SetTraffic{Namespace: x.Namespace, Set: x.Set}}
			t.sets[k] = s
		}
		s.Add(x)
		s.last = now
	}
	if now.Sub(t.cleanedAt) > time.Minute {
		t.cleanedAt = now
		maps.DeleteFunc(t.visited, func(_ string, last time.Time) bool { return now.Sub(last) > setRetention })
		for k, s := range t.sets {
			if now.Sub(s.last) > setRetention {
				delete(t.sets, k)
			}
		}
	}
}

// Of returns all traffic of a set so far; the result is a copy.
func (t *Traffic) Of(namespace, set string) object.SetTraffic {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := object.SetTraffic{Namespace: namespace, Set: set}
	if s := t.sets[setKey{namespace, set}]; s != nil {
		out.Add(s.SetTraffic)
	}
	return out
}

// VisitedSince reports whether the pods of a namespace have had a request after a time within the last hour.
func (t *Traffic) VisitedSince(namespace string, since time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.visited[namespace].After(since)
}
