package datasource

import (
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
)

// mostRounds limits the forecast of the target nodes. Pods that have no node after it are shown without one.
const mostRounds = 30

// place runs the controllers and the scheduler on a fork until they have bound all pods that they can at one moment.
func place(stopped func() error, fork *state.Store, now time.Time) error {
	queue, placer := controller.NewQueue(controller.All()), scheduler.New()
	queue.Omit(controller.ForNodesOnly)
	queue.Seed(fork.Snapshot())
	write := func(c object.Changeset) bool {
		if c.Time = now; c.Empty() {
			return false
		}
		events, err := fork.Apply(fork.Snapshot().Index()+1, c)
		queue.Observe(fork.Snapshot(), events)
		return err == nil
	}
	for round := 0; round < mostRounds && stopped() == nil; round++ {
		if queue.Len() == 0 && !write(placer.Place(fork.Snapshot(), now, 0).Changes) {
			break
		}
		for range queue.Len() {
			if c, key, ok := queue.Next(now); ok {
				if r, err := c.Reconcile(fork.Snapshot(), key, now); err == nil {
					write(r.Changes)
				}
			}
		}
	}
	return stopped()
}
