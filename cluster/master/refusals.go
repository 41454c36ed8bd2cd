package master

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// The log has at most warningBurst refusals of one author in each warningPeriod. A refusal that
	// continues is only logged again if nothing else of its author was.
	warningBurst  = 10
	warningPeriod = time.Minute
)

// warnings counts the refusals of one author that were logged in a period.
type warnings struct {
	since time.Time
	count int
}

// allow reports whether a refusal may be logged, and counts it.
func (w *warnings) allow(r *state.Refusal) bool {
	if r.At.Sub(w.since) >= warningPeriod {
		*w = warnings{since: r.At}
	}
	if w.count >= warningBurst || r.Repeated && w.count > 0 {
		return false
	}
	w.count++
	return true
}

// reportKey shows the refusal of a controller's key, if r is not nil.
func (l *leader) reportKey(r *state.Refusal) {
	if r != nil {
		l.report(r, r.Record(l.node.Snapshot()))
	}
}

// report logs a refusal, if r is not nil, and proposes the changesets that record it. One that is
// lost is not repeated, because a refusal that continues is reported again.
func (l *leader) report(r *state.Refusal, records ...object.Changeset) {
	for _, cs := range records {
		if cs.Empty() {
			continue
		}
		t := task{dutyEvents, cs.Changes[0].Ref}
		if _, under := l.underWay[t]; !under {
			l.propose(t, cs, cs.Author, cs.Time)
		}
	}
	if r == nil {
		return
	}
	w := l.warned[r.Author]
	allowed := w.allow(r)
	l.warned[r.Author] = w
	switch {
	case !allowed:
	case r.Defect:
		l.m.log.Error("a controller failed", "author", r.Author, "key", r.About.String(), "since", r.Since, "error", r.Err)
	default:
		l.m.log.Warn("a write is refused and will be retried", "author", r.Author, "key", r.About.String(), "since", r.Since, "error", r.Err)
	}
}

// measureRefusals sets the metric of the objects whose writes are refused.
func (l *leader) measureRefusals(now time.Time) {
	if now.Sub(l.measuredAt) < min(time.Second, l.m.config.NodeTimeout/10) {
		return
	}
	l.measuredAt = now
	counts := l.queue.RefusedKeys()
	for name := range l.byName {
		l.m.metrics.refused.WithLabelValues(name).Set(float64(counts[name]))
	}
	l.m.metrics.refused.WithLabelValues(dutyBind).Set(float64(l.binder.RefusedPods()))
}
