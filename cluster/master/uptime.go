package master

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	dutyUptime = "uptime"
	// noteInterval is how often the leader records that it is running while a rollout waits for
	// time to pass, or a job runs. This much of that time may be lost when all masters end.
	noteInterval = 5 * time.Second
	// standstill is how long the leader loop may pause before that is an outage: the process or its
	// machine was suspended, or the clock was set forward.
	standstill = 2 * noteInterval
	// restartGrace is the longest time for which an outage continues after all nodes have reported,
	// while pods that were ready before it start again: checks would blame the version.
	restartGrace = 2 * time.Minute
)

var uptimeTask = task{dutyUptime, object.Ref{Kind: object.KindUptime, Name: object.UptimeName}}

// uptime keeps the record of outages, see object.Uptime. It is used by the leader loop.
type uptime struct {
	timed      map[object.Ref]time.Time // objects that wait for time to pass, with the last time in their status
	round      time.Time                // wall time of the loop's last round; zero: none since the state was read
	since      time.Time                // nodes can report since then
	tried      time.Time                // when the record was last checked
	noted      time.Time                // when it was last written, or an object began to wait
	away       time.Time                // when nodes were last unable to report
	goodRounds int                      // consecutive rounds without a sign of an outage

	// missing returns the record with a change that is not committed yet; controllers wait until it
	// is.
	missing func(*object.Uptime) *object.Uptime
	sent    bool // it is being committed
}

// reset is called when the state is read again.
func (u *uptime) reset() { *u = uptime{timed: map[object.Ref]time.Time{}, since: u.since} }

// trackTimed records whether an object waits for time to pass; o is nil for a deleted one.
func (u *uptime) trackTimed(ref object.Ref, o object.Object) {
	last, ok := controller.Timed(o)
	if !ok {
		delete(u.timed, ref)
		return
	}
	if len(u.timed) == 0 {
		u.noted = time.Time{}
	}
	u.timed[ref] = last
}

// lastSign returns the last time at which a leader is known to have run.
func (u *uptime) lastSign(record *object.Uptime) time.Time {
	var last time.Time
	if record != nil {
		last = record.Spec.Seen
	}
	for _, at := range u.timed {
		if at.After(last) {
			last = at
		}
	}
	return last
}

// tick is called in each round of the loop. The first round ends an outage, and so does one after a
// standstill.
func (u *uptime) tick(record *object.Uptime, now time.Time) {
	clock := now.Round(0) // the monotonic clock stops while a machine is suspended
	last, first := u.round, u.round.IsZero()
	if first {
		last = u.lastSign(record)
	}
	u.round = clock
	passed := clock.Sub(last)
	if first || passed > standstill {
		u.since = now
	}
	switch {
	case passed < -standstill:
		u.missing = func(o *object.Uptime) *object.Uptime { return o.Turn(clock) }
	case first || passed > standstill:
		u.missing = func(o *object.Uptime) *object.Uptime { return o.Fail(last) }
	default:
		return
	}
	u.sent, u.tried, u.goodRounds = false, time.Time{}, 0
}

// trackUptime keeps the record of outages. An outage lasts from the last sign of a leader until the
// nodes have reported to this one, or from the last heartbeat of any node until one reports again.
// It returns false while controllers must not run because the record is incomplete.
func (l *leader) trackUptime(v *state.Snapshot, now time.Time) bool {
	u, record := &l.uptime, controller.Uptime(v)
	if !u.round.IsZero() && now.Round(0).Sub(u.round) < -standstill {
		l.watcher = nil // the clock was set back: alarms of the queue would be late, so all keys are reconciled
		return false
	}
	u.tick(record, now)
	if l.node.Format() < object.KindUptime.Since() || len(u.timed) == 0 && !record.Down() {
		u.missing = nil
		return true
	}
	if _, under := l.underWay[uptimeTask]; under || now.Sub(u.tried) < min(time.Second, l.m.config.NodeTimeout/10) {
		return u.missing == nil
	}
	u.tried = now
	if u.missing != nil {
		u.sent = true
		l.writeUptime(v, record, u.missing(record), now)
		return false
	}
	away, heard := l.m.beats.cannotReport(v, now, u.since, min(l.m.config.NodeTimeout, max(3*l.m.config.Heartbeat, standstill)))
	if away {
		u.away = now
	}
	switch {
	case record.Down():
		if u.outageIsOver(v, record, now) {
			l.writeUptime(v, record, record.Resume(now), now)
		}
	case away:
		l.writeUptime(v, record, record.Fail(heard), now)
	case u.noted.IsZero():
		u.noted = now
	case now.Sub(u.noted) >= noteInterval:
		l.writeUptime(v, record, record.Note(now), now)
	}
	return true
}

// outageIsOver reports whether the current outage has ended. The status of a node's pods may arrive
// just after its first report, so one round is not enough.
func (u *uptime) outageIsOver(v *state.Snapshot, record *object.Uptime, now time.Time) bool {
	began := record.Spec.Outages[len(record.Spec.Outages)-1].From
	recovers := now.Sub(began) >= object.LongOutage && now.Sub(u.away) < restartGrace
	u.goodRounds++
	for ref := range u.timed {
		if u.away.Equal(now) || recovers && controller.Recovering(v, ref) {
			u.goodRounds = 0
		}
	}
	return u.goodRounds > 1 || len(u.timed) == 0
}

// writeUptime proposes the next version of the record.
func (l *leader) writeUptime(v *state.Snapshot, was, next *object.Uptime, now time.Time) {
	l.uptime.noted = now
	cs := object.Changeset{Author: "master", Reason: "a master leads", Time: now}
	if was == nil {
		cs.Create(next)
	} else {
		cs.Update(was, next)
	}
	switch {
	case next.Down():
		cs.Reason = "there was no leader, or nodes cannot report"
	case was.Down():
		cs.Reason = "nodes report to the leader"
		last := next.Spec.Outages[len(next.Spec.Outages)-1]
		if d := last.Until.Sub(last.From); d >= object.LongOutage {
			state.Tell(v, &cs, next.Ref(), object.EventSpec{Level: "info", Reason: "outage", Source: "master", Last: now,
				Message: fmt.Sprintf("no master led or nodes could not report for %s; rollouts continue from where they were", object.Duration(d.Round(time.Second)))})
		}
	}
	l.propose(uptimeTask, cs, "master", now)
}

// handleResult records whether a change of the record was committed.
func (u *uptime) handleResult(err error) {
	if u.sent && err == nil {
		u.missing = nil
	}
	u.sent = false
}
