package api

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

// quorumValidity is how long one confirmation of the leadership serves for the reports of all nodes. A deposed leader
// can extend leases by this much, so it is a part of their margin.
const quorumValidity = timing.LeaseMargin / 5

// confirmQuorum returns an error unless a majority followed this master at about the time when a report arrived. The
// answer renews the node's leases, and a report without changes does not pass through the log.
func (s *Server) confirmQuorum(ctx context.Context, arrived time.Time) error {
	if last := s.quorumAt.Load(); last != nil {
		// The monotonic clock does not count a suspend, and the wall clock can be set back.
		age := max(arrived.Sub(*last), arrived.Round(0).Sub(*last))
		if age < quorumValidity {
			return nil
		}
	}
	if err := s.Cluster.Barrier(ctx); err != nil {
		return err
	}
	s.quorumAt.Store(&arrived)
	return nil
}
