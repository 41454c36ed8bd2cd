package master

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// queueRequest asks the leader loop for its queue at an index.
type queueRequest struct {
	index uint64
	reply chan *controller.Queue
}

// queuePatience is how long the leader loop waits for its own state to reach the index of a request.
const queuePatience = 100 * time.Millisecond

// seedingTime is about how long a forecast takes for each pod if it has to reconcile every key itself. It
// waits no longer than that for the leader's queue.
const seedingTime = 10 * time.Microsecond

// forecast is the API's ForecastFunc.
func (m *Master) forecast(ctx context.Context, v *state.Snapshot, p *object.Plan, now time.Time) object.Forecast {
	nodes := planner.DefaultNodes
	nodes.Choose = m.chooseForPlan(ctx, v)
	return planner.ForecastUntil(ctx.Err, m.queueAt(ctx, v.Index()), v.Fork(), p, now, nodes, parallel.Each)
}

// queueAt returns a queue with all work that the controllers have at an index; nil if this master does not
// lead, does not answer in time, or is far beyond that index.
func (m *Master) queueAt(ctx context.Context, index uint64) *controller.Queue {
	ctx, cancel := context.WithTimeout(ctx, queuePatience+seedingTime*time.Duration(m.node.Snapshot().Count(object.KindPod)))
	defer cancel()
	a := queueRequest{index, make(chan *controller.Queue, 1)}
	select {
	case m.queueRequests <- a:
	case <-ctx.Done():
		return nil
	}
	select {
	case q := <-a.reply:
		return q
	case <-ctx.Done():
		return nil
	}
}

// answerQueueRequest answers a request for the queue, if there is one.
func (l *leader) answerQueueRequest(ctx context.Context) {
	a := l.requested
	if a.reply == nil {
		select {
		case a = <-l.m.queueRequests: // a busy loop does not wait for requests
		default:
			return
		}
	}
	l.requested = queueRequest{}
	var q *controller.Queue
	defer func() { a.reply <- q }()
	ctx, cancel := context.WithTimeout(ctx, queuePatience)
	defer cancel()
	if l.node.WaitApplied(ctx, a.index) != nil { // after that its events are available, too
		return
	}
	if _, err := l.observe(); err == nil {
		q = l.queueFor(a.index)
	}
}

// queueFor returns a queue for the snapshot with an index, whose events the leader must have observed; nil if the
// index is too long ago.
//
// A key has work to do on that snapshot only if it still waits, its changes are being committed, or it was
// reconciled on a later snapshot. Any other key was last reconciled without changes, and nothing has woken it
// up to the index, so its alarm is valid. A key that waits because of a later event does no harm.
func (l *leader) queueFor(index uint64) *controller.Queue {
	tasks, ok := l.reconciled.after(index)
	if !ok {
		return nil
	}
	tasks = append(tasks, slices.SortedFunc(maps.Keys(l.underWay), func(a, b task) int {
		return cmp.Or(cmp.Compare(a.owner, b.owner), a.key.Compare(b.key))
	})...)
	q := l.queue.Clone()
	for _, t := range tasks {
		if c := l.byName[t.owner]; c != nil {
			q.Add(c, t.key)
		}
	}
	q.AddDue(l.m.config.Now()) // a committed changeset wakes its key by an alarm, which may be after the plan's time
	return q
}
