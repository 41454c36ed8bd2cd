package master

import (
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// firstReview is when a wait first checks whether only excused nodes are missing. The intervals then double.
const firstReview = 250 * time.Millisecond

// laggards has the nodes that stopping pods have had to wait for, by name. A node that stays behind thus delays a
// rollout once, and not once for each pod. The mutex of heartbeats guards it.
type laggards map[string]overdue

// overdue is the oldest acknowledgement that a node has yet to send.
type overdue struct {
	index uint64
	since time.Time
}

// await is heartbeats.awaitAcknowledgements without the nodes for which a longer wait would not help.
func (l laggards) await(ctx context.Context, b *heartbeats, snapshot func() *state.Snapshot, now func() time.Time, index uint64) []string {
	for interval := firstReview; ; interval *= 2 {
		review, cancel := context.WithTimeout(ctx, interval)
		missing := b.awaitAcknowledgements(review, snapshot(), index)
		cancel()
		missing = l.withoutExcused(b, snapshot(), now(), index, missing)
		if len(missing) == 0 || ctx.Err() != nil {
			return missing
		}
	}
}

// withoutExcused records that nodes have not acknowledged an index, and returns those that are still worth the wait.
func (l laggards) withoutExcused(b *heartbeats, v *state.Snapshot, now time.Time, index uint64, missing []string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range missing {
		last, reports := b.heard[name]
		if !reports || last.applied >= l[name].index {
			l[name] = overdue{index, now}
		}
	}
	return slices.DeleteFunc(missing, func(name string) bool {
		n, exists := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: name})
		return !exists || isExcused(&n.Status, now.Sub(l[name].since), now)
	})
}

// isExcused reports whether pods no longer wait for a node whose acknowledgement is late by some time.
func isExcused(s *object.NodeStatus, late time.Duration, now time.Time) bool {
	longSilent := !s.SilentSince.IsZero() && now.Sub(s.SilentSince) > timing.LeaveWait
	// A node that is not ready for another reason acknowledges within a heartbeat.
	knownBehind := s.Condition == object.NodeNotReady && late > timing.Heartbeat
	balancersKnow := now.Sub(s.Since) > timing.Heartbeat
	return longSilent || knownBehind && balancersKnow || late > timing.LeaveWait
}
