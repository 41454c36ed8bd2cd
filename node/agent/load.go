package agent

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// loadMeter turns the measurements of a node into what autoscaling needs. Only Agent.measure uses it.
type loadMeter struct {
	at       time.Time
	requests map[trafficKey]uint64 // the counters of the ingress at that time
}

// read returns the load since the previous call. traffic is nil if the node has no ingress.
func (m *loadMeter) read(u *object.MeasuredUsage, traffic func() []object.SetTraffic) *object.Load {
	load := &object.Load{}
	for _, p := range u.Measured {
		if p.Used != nil {
			load.Pods = append(load.Pods, object.PodLoad{Namespace: p.Namespace, Name: p.Name, Created: p.Created, Used: *p.Used})
		}
	}
	if traffic == nil {
		return load
	}
	before, during := m.requests, u.Time.Sub(m.at)
	m.at, m.requests = u.Time, map[trafficKey]uint64{}
	load.Ingress = before != nil && during > 0
	for _, x := range traffic() {
		key := trafficKey{x.Namespace, x.Set}
		m.requests[key] = x.Requests
		n := x.Requests
		if n >= before[key] { // otherwise the counter was reset in between
			n -= before[key]
		}
		if load.Ingress && n > 0 {
			load.Sets = append(load.Sets, object.SetLoad{Namespace: x.Namespace, Set: x.Set, PerSecond: float64(n) / during.Seconds()})
		}
	}
	return load
}

// wantsLoad reports whether the leader has asked for the node's load.
func (r *reporter) wantsLoad() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.measures
}

// sendLoad sends a load with the next report, at once. A report that fails does not repeat it.
func (r *reporter) sendLoad(load *object.Load) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.load = load
	r.kick()
}
