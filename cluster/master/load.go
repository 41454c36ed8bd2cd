package master

import (
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// loadLifetime is how long the measurements of a node count as recent.
	loadLifetime = 5 * object.LoadPeriod
	// loadInterest is how long a node keeps measuring after the autoscaler has last asked for it.
	loadInterest = time.Minute
)

// loads has what the nodes have measured for autoscaling. It is in the leader's memory, and empty in a cluster without
// autoscaling. Its methods may be called concurrently.
type loads struct {
	mu    sync.Mutex
	nodes map[string]*nodeLoad // those for which the autoscaler has asked
}

// nodeLoad is the last measurement of a node. Its maps are replaced, and never changed.
type nodeLoad struct {
	asked, at time.Time
	pods      map[podID]object.Resource
	sets      map[setID]float64 // nil if the node has no ingress
}

type podID struct {
	namespace, name string
	created         uint64
}

type setID struct{ namespace, name string }

// recordLoad is the API's Config.Load.
func (m *Master) recordLoad(node string, load *object.Load) bool {
	return m.loads.record(node, load, m.config.Now())
}

// record stores the load of a node's report, which may be nil, and reports whether the node should go on measuring.
func (l *loads) record(node string, load *object.Load, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.nodes[node]
	if x == nil || now.Sub(x.asked) > loadInterest {
		delete(l.nodes, node)
		return false
	}
	if load == nil {
		return true
	}
	x.at, x.pods, x.sets = now, make(map[podID]object.Resource, len(load.Pods)), nil
	for _, p := range load.Pods {
		x.pods[podID{p.Namespace, p.Name, p.Created}] = p.Used
	}
	if load.Ingress {
		x.sets = make(map[setID]float64, len(load.Sets))
		for _, s := range load.Sets {
			x.sets[setID{s.Namespace, s.Set}] = s.PerSecond
		}
	}
	return true
}

// of returns the recent measurement of a node, which is empty if there is none, and asks the node for further ones.
func (l *loads) of(node string, now time.Time) nodeLoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.nodes[node]
	if x == nil {
		if l.nodes == nil {
			l.nodes = map[string]*nodeLoad{}
		}
		x = &nodeLoad{}
		l.nodes[node] = x
	}
	if x.asked = now; now.Sub(x.at) > loadLifetime {
		return nodeLoad{}
	}
	return *x
}

// dropUnused forgets the nodes for which the autoscaler no longer asks, such as those that were removed.
func (l *loads) dropUnused(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, x := range l.nodes {
		if now.Sub(x.asked) > loadInterest {
			delete(l.nodes, name)
		}
	}
}
