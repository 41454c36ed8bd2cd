package timeline

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// shortestSpan is the least that a chart shows of an object that is new.
	shortestSpan = 15 * time.Minute
	// mostSteps is about the number of steps in a chart of 24 hours.
	mostSteps = 288
)

// bucket is the sum of the samples in one step of a chart.
type bucket struct {
	object.Sample
	minutes  int
	measured int             // minutes with CPU and memory
	peak     object.Resource // of one minute
	worst    object.Sample   // the first minute with the most errors
}

func (b *bucket) add(minute object.Sample) {
	b.Add(minute)
	if minute.Memory > 0 {
		b.measured++
	}
	b.peak = object.Resource{CPU: max(b.peak.CPU, minute.CPU), Memory: max(b.peak.Memory, minute.Memory)}
	if b.minutes == 0 || minute.Failed() > b.worst.Failed() {
		b.worst = minute
	}
	b.minutes++
}

// series has the values of all charts.
type series struct {
	from, to time.Time
	step     time.Duration
	buckets  []bucket
	total    bucket
}

// share returns where a time lies, from 0 to 1.
func (x *series) share(at time.Time) float64 {
	return float64(at.Sub(x.from)) / float64(x.to.Sub(x.from))
}

// series combines the requests of the subject with the usage of its workloads. It starts shortly before the first sample.
func (s *Subject) series(samples map[object.Ref][]object.Sample) *series {
	now := s.cluster.Now.Truncate(time.Minute)
	first, minutes := now.Add(-shortestSpan), map[int64]object.Sample{}
	for of, list := range samples {
		for _, sample := range list {
			if of != s.Of {
				sample = object.Sample{Time: sample.Time, CPU: sample.CPU, Memory: sample.Memory}
			}
			sum := minutes[sample.Time.Unix()]
			sum.Add(sample)
			minutes[sample.Time.Unix()] = sum
			if sample.Time.Before(first) {
				first = sample.Time
			}
		}
	}
	span := min(s.Span, now.Sub(first)+2*time.Minute)
	x := &series{step: (span/mostSteps + time.Minute - 1).Truncate(time.Minute)}
	x.from, x.to = now.Add(time.Minute-span).Truncate(x.step), now.Truncate(x.step).Add(x.step)
	x.buckets = make([]bucket, x.to.Sub(x.from)/x.step)
	for at := x.from; !at.After(now); at = at.Add(time.Minute) {
		minute := minutes[at.Unix()]
		minute.Time = at
		x.buckets[at.Sub(x.from)/x.step].add(minute)
		x.total.add(minute)
	}
	return x
}

// step is a point in the charts, and the time from which its logs are worth reading.
type step struct {
	Text string    `json:"text"`
	At   time.Time `json:"at"`
}

func (s *Subject) steps(x *series) (out []step) {
	for i := range x.buckets {
		start := x.from.Add(time.Duration(i) * x.step)
		text := s.survey.Clock(start)
		if x.step > time.Minute {
			text += "–" + start.Add(x.step).Local().Format("15:04")
		}
		out = append(out, step{text, x.buckets[i].worst.Time.UTC()})
	}
	return out
}

// lastErrors returns the minute with the most errors among the last minutes in a row that had some, or nil.
func (s *Subject) lastErrors(samples []object.Sample) *step {
	var worst object.Sample
	for _, x := range slices.Backward(samples) {
		if x.Failed() == 0 && worst.Failed() > 0 {
			break
		}
		if x.Failed() > worst.Failed() {
			worst = x
		}
	}
	if worst.Failed() == 0 {
		return nil
	}
	return &step{"Show the logs of the errors at " + s.survey.Clock(worst.Time), worst.Time.UTC()}
}
