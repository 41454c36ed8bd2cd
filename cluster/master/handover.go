package master

import (
	"context"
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

// queuePatience is how long a forecast waits for the leader's queue: reconciling every key of a
// large state takes about as long.
const queuePatience = 100 * time.Millisecond

// forecast is the API's ForecastFunc.
func (m *Master) forecast(ctx context.Context, v *state.Snapshot, p *object.Plan, now time.Time) object.Forecast {
	nodes := planner.DefaultNodes
	nodes.Choose = m.chooseForPlan(ctx, v)
	return planner.ForecastUntil(ctx.Err, m.queueAt(ctx, v.Index()), v.Fork(), p, now, nodes, parallel.Each)
}

// queueAt returns a copy of the leader's queue at an index; nil if this master does not lead, is
// busy, or is beyond that index.
func (m *Master) queueAt(ctx context.Context, index uint64) *controller.Queue {
	ctx, cancel := context.WithTimeout(ctx, queuePatience)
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

// answerQueueRequest returns a copy of the queue if it is exact for the requested snapshot: it has
// observed all events up to that index and none after it, no changeset of a controller is being
// committed, and no key waits. What is left is the alarms.
func (l *leader) answerQueueRequest(ctx context.Context) {
	a := l.requested
	if a.reply == nil {
		return
	}
	l.requested = queueRequest{}
	var q *controller.Queue
	defer func() { a.reply <- q }()
	ctx, cancel := context.WithTimeout(ctx, queuePatience)
	defer cancel()
	if l.node.WaitApplied(ctx, a.index) != nil { // after that its events are available, too
		return
	}
	v, err := l.observe()
	if err != nil || v.Index() != a.index || l.queue.Len() > 0 || len(l.underWay) > 0 {
		return
	}
	q = l.queue.Clone()
}
