package agent

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// loadMeter turns the measurements of a node into what autoscaling needs. Only Agent.measure uses it.
type loadMeter struct {
	at       time.Time
	requests map[trafficKey]uint64 // the counters of the ingress at that time
}

// read returns the load since the previous call. traffic is nil if the node has no ingress.
func (m *loadMeter) read(pods []object.PodUsage, traffic func() []object.SetTraffic) *object.Load {
	load := &object.Load{}
	for _, p := range pods {
		if p.Used != nil {
			load.Pods = append(load.Pods, object.PodLoad{Namespace: p.Namespace, Name: p.Name, Created: p.Created, Used: *p.Used})
		}
	}
	if traffic == nil {
		return load
	}
	counters, at := traffic(), time.Now()
	before, during := m.requests, at.Sub(m.at)
	m.at, m.requests = at, map[trafficKey]uint64{}
	load.Ingress = before != nil && during > 0
	for _, x := range counters {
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

// setMeasures records whether the leader asks for the node's load; r.mu is held.
func (r *reporter) setMeasures(asked bool) {
	if asked && !r.measures {
		select {
		case r.asked <- struct{}{}:
		default:
		}
	}
	r.measures = asked
}

// awaitReading waits for the time until the next reading, which shrinks to object.LoadPeriod when the leader begins
// to ask for the load. It returns false if ctx ends first.
func (r *reporter) awaitReading(ctx context.Context, wait time.Duration) bool {
	began, timer := time.Now(), time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-timer.C:
			return true
		case <-r.asked:
			timer.Reset(min(wait, object.LoadPeriod) - time.Since(began))
		}
	}
}

// sendLoad sends a load with the next report, at once. A report that fails does not repeat it.
func (r *reporter) sendLoad(load *object.Load) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.load = load
	r.kick()
}
