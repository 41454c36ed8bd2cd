// Package samples turns the counters of a node's ingress and the usage of its pods into samples for the masters. It
// keeps them by minute while the masters are unreachable, so that the charts show what happened meanwhile.
package samples

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	backlog      = time.Hour
	mostWaiting  = 50_000
	mostInReport = 2000 // a backlog must not delay a heartbeat
)

type key struct {
	of     object.Ref
	minute int64
}

// Recorder collects samples. The zero value is ready, and its methods may be called concurrently.
type Recorder struct {
	mu       sync.Mutex
	counters map[object.Ref]object.Sample // at the last call of CountRequests

	minute   time.Time // of the readings in usage
	readings int
	usage    map[object.Ref]object.Resource // their sums

	waiting  map[key]object.Sample
	underWay *object.Statistics
}

// CountRequests records by how much the counters of the ingress have grown.
func (r *Recorder) CountRequests(now time.Time, counters map[object.Ref]object.Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for of, total := range counters {
		if added := growth(r.counters[of], total); added.Requests > 0 || added.Errors > 0 {
			added.Of, added.Time = of, now.Truncate(time.Minute)
			r.add(added)
		}
	}
	r.counters = counters
}

// growth returns what counters have counted since an earlier reading, or since their restart if one has shrunk.
func growth(before, total object.Sample) object.Sample {
	restarted := false
	since := func(earlier, later uint64) uint64 {
		restarted = restarted || later < earlier
		return later - earlier
	}
	added := object.Sample{
		Requests:  since(before.Requests, total.Requests),
		Errors:    since(before.Errors, total.Errors),
		Abandoned: since(before.Abandoned, total.Abandoned),
		Took:      slices.Clone(total.Took),
	}
	for i := range min(len(before.Took), len(total.Took)) {
		added.Took[i] = since(before.Took[i], total.Took[i])
	}
	if restarted {
		return growth(object.Sample{}, total)
	}
	return added
}

// AddUsage records a reading of what the pods of each owner use. The first reading of a minute completes the averages
// of the previous one.
func (r *Recorder) AddUsage(now time.Time, used map[object.Ref]object.Resource) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if minute := now.Truncate(time.Minute); !minute.Equal(r.minute) {
		maps.DeleteFunc(r.waiting, func(_ key, s object.Sample) bool { return now.Sub(s.Time) > backlog })
		for of, sum := range r.usage {
			r.add(object.Sample{Of: of, Time: r.minute, CPU: sum.CPU / object.CPU(r.readings), Memory: sum.Memory / object.Bytes(r.readings)})
		}
		r.minute, r.readings, r.usage = minute, 0, map[object.Ref]object.Resource{}
	}
	r.readings++
	for of, x := range used {
		r.usage[of] = r.usage[of].Add(x)
	}
}

func (r *Recorder) add(s object.Sample) {
	if r.waiting == nil {
		r.waiting = map[key]object.Sample{}
	}
	k := key{s.Of, s.Time.Unix()}
	earlier, exists := r.waiting[k]
	if exists || len(r.waiting) < mostWaiting {
		s.Add(earlier)
		r.waiting[k] = s
	}
}

// Next returns the samples for a report, or nil. It returns the same list until Delivered is called. A new list also
// gets the result of takePaths, which may be nil.
func (r *Recorder) Next(now time.Time, takePaths func() []object.PathSample) *object.Statistics {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.underWay != nil || len(r.waiting) == 0 {
		return r.underWay
	}
	all := slices.SortedFunc(maps.Values(r.waiting), func(a, b object.Sample) int { return a.Time.Compare(b.Time) })
	newest := all[max(0, len(all)-mostInReport):]
	for _, s := range newest {
		delete(r.waiting, key{s.Of, s.Time.Unix()})
	}
	r.underWay = &object.Statistics{Until: now, Samples: newest}
	if takePaths != nil {
		r.underWay.CountsPaths, r.underWay.Paths = true, takePaths()
	}
	return r.underWay
}

// Delivered records that the masters have received the list of Next.
func (r *Recorder) Delivered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.underWay = nil
}
