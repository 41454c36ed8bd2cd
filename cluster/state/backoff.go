package state

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	immediateRetries = 2 // of a write that lost a race
	firstDelay       = 10 * time.Millisecond
	lastDelay        = 5 * time.Second
	// racePatience is how long a write may lose races before that is reported.
	racePatience = 2 * time.Second
	// ReportInterval is how often a refusal that continues is reported again.
	ReportInterval = 10 * time.Second
)

// Backoff is the retry policy for the writes of one controller key or pod. A write that lost a race
// is retried at once. After that, and after any other error, the delay doubles with each failure.
// The zero value has seen no failure; assign it to reset the policy after a success.
type Backoff struct {
	// Until is the earliest time of the next try.
	Until time.Time

	since    time.Time // the first failure in a row
	reported time.Time
	races    int // retries without a delay
	delay    time.Duration
	skipped  bool
}

// Fail records a failure and sets Until. It returns the refusal to report, or nil if the failure may
// be a passing one or was reported a moment ago.
func (b *Backoff) Fail(about object.Ref, author string, err error, now time.Time) *Refusal {
	if b.since.IsZero() || now.Sub(b.Until) > object.RefusalLifetime {
		*b = Backoff{since: now}
	}
	code := object.CodeOf(err)
	race := code == object.CodeConflict || code == object.CodeExists || code == object.CodeNotFound
	if race && b.delay == 0 && b.races < immediateRetries {
		b.races++
	} else {
		b.delay = min(max(2*b.delay, firstDelay), lastDelay)
	}
	b.Until, b.skipped = now.Add(b.delay), false
	switch {
	case code == object.CodeNoLeader || code == object.CodeUnavailable || code == object.CodeTimeout:
		b.since = now // the masters are in trouble, not this object
		return nil
	case race && (b.delay == 0 || now.Sub(b.since) < racePatience):
		return nil
	case b.Reported() && now.Sub(b.reported) < ReportInterval:
		return nil
	}
	r := &Refusal{About: about, Author: author, Err: err, Since: b.since, At: now, Repeated: b.Reported()}
	b.reported = now
	return r
}

// Waits reports whether it is too early for the next try.
func (b *Backoff) Waits(now time.Time) bool { return !b.skipped && now.Before(b.Until) }

// Skip allows the next try at once, because the cause of the failures may be gone. If that try fails,
// the delay continues to grow.
func (b *Backoff) Skip() { b.skipped = true }

// Delayed reports whether the failures have gone beyond the retries without a delay.
func (b *Backoff) Delayed() bool { return b.delay > 0 }

// Reported reports whether Fail has returned a refusal since the last success.
func (b *Backoff) Reported() bool { return !b.reported.IsZero() }
