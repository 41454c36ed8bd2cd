package master

import (
	"time"

	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// respreadPeriod is the time between two searches for pods that should move back to a node.
const respreadPeriod = 10 * time.Second

var respreadTask = task{owner: "respread"}

// respread proposes the moves of planner.Respread. This is no controller, because it needs the scheduler.
func (l *leader) respread(v *state.Snapshot, now time.Time) {
	if _, under := l.underWay[respreadTask]; under || now.Sub(l.respreadAt) < respreadPeriod {
		return
	}
	l.respreadAt = now
	err := catchPanic(func() {
		if c := planner.Respread(v, now); !c.Empty() {
			l.propose(respreadTask, c, c.Author, now)
		}
	})
	if err != nil {
		l.m.log.Error("cannot restore the spread of pods", "error", err)
	}
}
