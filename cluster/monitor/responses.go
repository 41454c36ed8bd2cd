package monitor

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Requests are counted in intervals, and intervals without requests are skipped. One rule therefore suits busy and quiet
// sites, and a short burst of errors is no problem on either.
const (
	responseInterval = 10 * time.Second
	errorPercent     = 5  // makes an interval bad
	abandonedPercent = 50 // likewise; it is higher because visitors also leave long polls
	recentIntervals  = 8
	badIntervals     = 5 // among the recent ones, make a problem

	// recoveryTime is how long after the last bad interval the problem ends, if a good one has followed.
	recoveryTime = time.Minute
	// responseMemory is how long an interval counts. It also ends the problem of a site without requests.
	responseMemory = 15 * time.Minute
)

// Responses has the recent responses of an ingress. The zero value has none.
type Responses struct{ intervals []object.Sample }

// Add counts the requests of a sample.
func (r *Responses) Add(s object.Sample, now time.Time) {
	start := now.Truncate(responseInterval)
	if n := len(r.intervals); n == 0 || !r.intervals[n-1].Time.Equal(start) {
		r.intervals = append(r.intervals[max(0, n+1-recentIntervals):], object.Sample{Time: start})
	}
	r.intervals[len(r.intervals)-1].Add(s)
}

// Errors returns the next status of the ingress. Responses before the time observed are unknown, so they do not count as
// a recovery.
func (r *Responses) Errors(current object.IngressErrors, observed, now time.Time) object.IngressErrors {
	var found object.IngressErrors
	bad, lastBad, answersAgain := 0, observed, false
	for _, x := range r.intervals {
		if now.Sub(x.Time) > responseMemory || x.Time.Before(observed.Truncate(responseInterval)) {
			continue
		}
		fails := x.Errors > 0 && x.Errors*100 >= x.Requests*errorPercent
		hangs := x.Abandoned*100 > x.Requests*abandonedPercent
		isBad := fails || hangs
		answersAgain = !isBad
		if isBad {
			if bad == 0 {
				found.Since = x.Time.UTC()
			}
			bad++
			lastBad = x.Time
		}
		if bad > 0 {
			found.Requests += x.Requests
			found.Failed += x.Failed()
		}
	}
	quiet := now.Sub(lastBad)
	switch {
	case quiet >= responseMemory, quiet >= recoveryTime && answersAgain:
		return object.IngressErrors{}
	case current.Since.IsZero() && bad >= badIntervals:
		return found
	}
	return current
}
