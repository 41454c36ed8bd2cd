package object

import (
	"slices"
	"time"
)

// UptimeName is the name of the one uptime that a cluster has.
const UptimeName = "cluster"

const (
	// LongOutage is how long an outage takes at least of which pods may have had to start
	// once more: that of a change of leaders is shorter.
	LongOutage = 15 * time.Second
	// outagesKept is how many outages are remembered.
	outagesKept = 100
)

// UptimeSpec says when time did not count for rollouts and jobs.
type UptimeSpec struct {
	// Seen is when a leader last noted that it was there. It does so only while a rollout
	// waits for time to pass, or a job runs.
	Seen time.Time `json:"seen,omitzero"`
	// Outages are apart from each other, the oldest first.
	Outages []Outage `json:"outages,omitempty"`
	// SetBack is when the leader's clock was last set back, as it was afterwards.
	SetBack time.Time `json:"set_back,omitzero"`
	// History changes with each restore or recovery, and Recovery only with a recovery.
	History  History   `json:"history,omitempty" older:"omit"`
	Recovery *Recovery `json:"recovery,omitempty" older:"omit"`
}

// Outage is a time in which no master led, or nodes could not report.
type Outage struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until,omitzero"` // zero: it lasts
}

// Uptime is the record of the outages of a cluster; there is one, named UptimeName. The
// leader writes it. Its methods can be called on nil: no outage is known.
type Uptime struct {
	Meta `json:"meta"`
	Spec UptimeSpec `json:"spec"`
}

func (o *Uptime) SpecPtr() any   { return &o.Spec }
func (o *Uptime) StatusPtr() any { return nil }
func (o *Uptime) Clone() Object  { c := *o; return &c }

// Down reports whether an outage lasts.
func (o *Uptime) Down() bool {
	return o != nil && len(o.Spec.Outages) > 0 && o.Spec.Outages[len(o.Spec.Outages)-1].Until.IsZero()
}

// Deadline returns when d has passed since a moment, not counting outages. During one it
// returns a time after now unless d had passed before: the remainder counts from the
// outage's end, which is not known, so callers have to ask again at that time.
func (o *Uptime) Deadline(since time.Time, d time.Duration, now time.Time) time.Time {
	if o == nil {
		return since.Add(d)
	}
	if since.After(now) && !o.Spec.SetBack.IsZero() {
		since = o.Spec.SetBack // the moment was noted by a clock that ran ahead
	}
	end := since.Add(d)
	for _, x := range o.Spec.Outages {
		until := x.Until
		if until.IsZero() {
			until = now
		}
		if !until.After(since) {
			continue
		}
		if !x.From.Before(end) {
			break
		}
		end = end.Add(max(0, until.Sub(later(x.From, since))))
	}
	if soon := now.Add(time.Second); o.Down() && end.After(now) && end.Before(soon) {
		return soon // however little remains, once a second is often enough to ask
	}
	return end
}

// Elapsed returns how much time has passed since a moment, not counting outages.
func (o *Uptime) Elapsed(since, now time.Time) time.Duration {
	if o == nil {
		return max(0, now.Sub(since))
	}
	if since.After(now) && !o.Spec.SetBack.IsZero() {
		since = o.Spec.SetBack // as in Deadline
	}
	passed := now.Sub(since)
	for _, x := range o.Spec.Outages {
		until := x.Until
		if until.IsZero() || until.After(now) {
			until = now
		}
		passed -= max(0, until.Sub(later(x.From, since)))
	}
	return max(0, passed)
}

// Due is CheckStatus.Due, not counting outages.
func (o *Uptime) Due(s *CheckStatus, c *Check, now time.Time) time.Time {
	since := s.Since
	if !s.Last.IsZero() {
		since = s.Last
	}
	return o.Deadline(since, s.Due(c).Sub(since), now)
}

// Resumed returns the end of the last long outage after a moment, else the moment: from
// then on pods that had to start once more have their whole time for it.
func (o *Uptime) Resumed(since time.Time) time.Time {
	if o != nil {
		for _, x := range slices.Backward(o.Spec.Outages) {
			if x.Until.Sub(x.From) >= LongOutage {
				return later(x.Until, since)
			}
		}
	}
	return since
}

// Interrupted reports whether there was an outage between two moments.
func (o *Uptime) Interrupted(from, to time.Time) bool {
	return o != nil && slices.ContainsFunc(o.Spec.Outages, func(x Outage) bool {
		return x.From.Before(to) && (x.Until.IsZero() || x.Until.After(from))
	})
}

// Fail returns the record with an outage that began at a moment and lasts. It begins no
// earlier than the one before it ended.
func (o *Uptime) Fail(from time.Time) *Uptime {
	next := o.copy()
	if next.Down() {
		return next
	}
	list := next.Spec.Outages
	if n := len(list); n > 0 {
		from = later(from, list[n-1].Until)
	}
	list = append(list, Outage{From: from.UTC()})
	next.Spec.Outages = list[max(0, len(list)-outagesKept):]
	return next
}

// Note returns the record with a sign of the leader.
func (o *Uptime) Note(at time.Time) *Uptime {
	next := o.copy()
	next.Spec.Seen = at.UTC()
	return next
}

// Turn returns the record with a clock that was set back to a moment. What was noted of
// later ones is forgotten: they come again.
func (o *Uptime) Turn(to time.Time) *Uptime {
	next := o.Note(to)
	next.Spec.SetBack = next.Spec.Seen
	next.Spec.Outages = slices.DeleteFunc(next.Spec.Outages, func(x Outage) bool { return !x.From.Before(to) })
	if n := len(next.Spec.Outages); n > 0 && next.Spec.Outages[n-1].Until.After(to) {
		next.Spec.Outages[n-1].Until = next.Spec.Seen
	}
	return next
}

// Resume returns the record with the outage ended that lasts.
func (o *Uptime) Resume(at time.Time) *Uptime {
	next := o.Note(at)
	if next.Down() {
		last := &next.Spec.Outages[len(next.Spec.Outages)-1]
		last.Until = later(at, last.From).UTC()
	}
	return next
}

// copy returns a record that may be changed.
func (o *Uptime) copy() *Uptime {
	next := &Uptime{Meta: Meta{Kind: KindUptime, Name: UptimeName}}
	if o != nil {
		*next = *o
		next.Spec.Outages = slices.Clone(o.Spec.Outages)
	}
	return next
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
