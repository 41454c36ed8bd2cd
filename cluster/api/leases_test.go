package api

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

// unawareLeader notices the loss of its majority only when it asks for one.
type unawareLeader struct {
	Cluster
	err    error
	rounds int
}

func (l *unawareLeader) Barrier(context.Context) error {
	l.rounds++
	return l.err
}

func TestDeposedLeaderRenewsNoLease(t *testing.T) {
	leader, began := &unawareLeader{}, time.Now()
	s := &Server{Config: Config{Cluster: leader}}
	for i := range time.Duration(200) {
		if err := s.confirmQuorum(t.Context(), began.Add(i*time.Millisecond)); err != nil || leader.rounds != 1 {
			t.Fatalf("report %d ends with %v after %d rounds, want one round for all", i, err, leader.rounds)
		}
	}
	leader.err = errors.New("no majority answers")
	for range 2 {
		if s.confirmQuorum(t.Context(), began.Add(timing.LeaseMargin/2)) == nil {
			t.Error("a leader without a majority accepts a report")
		}
	}
}
