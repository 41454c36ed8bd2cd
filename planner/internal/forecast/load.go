package forecast

import (
	"maps"
	"math"
	"sort"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/autoscale"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// LoadPoint is the load of a workload from some time on.
type LoadPoint struct {
	At   time.Duration // since the beginning of the curve
	Ramp bool          // the load moves evenly from the previous point to this one
	// Totals are for all pods together, by the names of object.ScaleReading.Target. CPU is in thousandths of a core,
	// and memory in bytes. A target without an entry has no measurement.
	Totals map[string]float64
}

// loadCurve is the load of a workload over time. Its points are ordered, and the first is at zero.
type loadCurve struct {
	began  time.Time
	points []LoadPoint
	repeat time.Duration // zero if the last point holds forever
}

// locate returns the index of the point that holds at a time, and the time within the curve.
func (c *loadCurve) locate(now time.Time) (int, time.Duration) {
	at := now.Sub(c.began)
	if c.repeat > 0 {
		at %= c.repeat
	}
	return sort.Search(len(c.points), func(i int) bool { return c.points[i].At > at }) - 1, at
}

// totals returns the load at a time.
func (c *loadCurve) totals(now time.Time) map[string]float64 {
	i, at := c.locate(now)
	if i+1 == len(c.points) || !c.points[i+1].Ramp {
		return c.points[i].Totals
	}
	from, to := &c.points[i], &c.points[i+1]
	share := float64(at-from.At) / float64(to.At-from.At)
	out := maps.Clone(from.Totals)
	for target, x := range out {
		if y, ok := to.Totals[target]; ok {
			out[target] = x + (y-x)*share
		}
	}
	return out
}

// nextPoint returns when the curve reaches another point; false if it never does.
func (c *loadCurve) nextPoint(now time.Time) (time.Time, bool) {
	i, at := c.locate(now)
	if i+1 < len(c.points) {
		return now.Add(c.points[i+1].At - at), true
	}
	return now.Add(c.repeat - at), c.repeat > 0
}

// measurements are those of autoscale.Even, except that the requests can be missing independently of the usage.
type measurements struct {
	autoscale.Measurements
	requests autoscale.Measurements
}

// Requests implements autoscale.Measurements.
func (m measurements) Requests(w object.Workload) autoscale.Value { return m.requests.Requests(w) }

// measure returns what a leader would measure of some curves at a time.
func measure(v *state.Snapshot, curves map[object.Ref]*loadCurve, now time.Time) autoscale.Measurements {
	type sample struct {
		load                  autoscale.Load
		hasUsage, hasRequests bool
	}
	samples := make(map[object.Ref]sample, len(curves))
	for ref, c := range curves {
		o, _ := v.Get(ref)
		a := object.AutoscaleOf(o)
		if a == nil {
			continue
		}
		var s sample
		totals := c.totals(now)
		cpu, hasCPU := totals["cpu"]
		memory, hasMemory := totals["memory"]
		s.load.Usage = object.Resource{CPU: object.CPU(math.Round(cpu)), Memory: object.Bytes(memory)}
		s.hasUsage = (hasCPU || a.CPU == 0) && (hasMemory || a.Memory == 0) // nodes report both or neither
		s.load.Requests, s.hasRequests = totals["requests_per_second"]
		for target, x := range totals {
			if name, ok := strings.CutPrefix(target, "prometheus."); ok {
				if s.load.Queries == nil {
					s.load.Queries = map[string]float64{}
				}
				s.load.Queries[name] = x
			}
		}
		samples[ref] = s
	}
	return measurements{
		Measurements: autoscale.Even(v, func(w object.Ref) (autoscale.Load, bool) { return samples[w].load, samples[w].hasUsage }),
		requests:     autoscale.Even(v, func(w object.Ref) (autoscale.Load, bool) { return samples[w].load, samples[w].hasRequests }),
	}
}
