package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// index is the response of getIndex.
type index struct {
	Index uint64 `json:"index"`
}

// getIndex returns the index of the leader, after the route's barrier.
func (s *Server) getIndex(_ context.Context, _ *struct {
	Stale bool `query:"stale" doc:"Answer with what this master knows, which may be behind."`
}) (*answer[index], error) {
	return &answer[index]{Body: index{s.Cluster.Snapshot().Index()}}, nil
}

// Times of masters that may be behind.
const (
	viewTime     = time.Second                  // how long a view of the cluster waits for a new leader
	lostLeader   = 2 * time.Second              // after so long without contact to the leader, a follower asks it for its index
	followerTime = timing.MasterSilence * 3 / 4 // how long a request waits for a follower to catch up, before its client asks another master
)

// awaitCurrentState returns when this master has applied what was committed before it was started
// or elected, or lost contact to the leader. Otherwise it would accept credentials that have been
// revoked since, and return old objects. Later calls cost nothing. It returns CodeNoLeader if that
// does not succeed; clients retry.
func (s *Server) awaitCurrentState(r *http.Request, a access, leader Leader) error {
	ctx := r.Context()
	certified := r.TLS != nil && len(r.TLS.PeerCertificates) > 0 && r.Header.Get("Authorization") == ""
	switch {
	case a.public && a.leader == needAny:
		return nil
	case certified && (a.early || a.leader == needView || a.leader != needLeader && isStale(r)):
		ctx, cancel := context.WithTimeout(ctx, viewTime)
		defer cancel()
		_ = s.Cluster.CaughtUp(ctx) // so clients can read from masters without a quorum
		return nil
	}
	if err := s.awaitCaughtUp(ctx, leader); err != nil {
		return err
	}
	if !leader.Self && time.Since(s.Cluster.LastContact()) > lostLeader {
		return s.catchUp(ctx)
	}
	return nil
}

// awaitCaughtUp is Cluster.CaughtUp with a shorter limit on a follower, which may be cut off from a working majority.
func (s *Server) awaitCaughtUp(ctx context.Context, leader Leader) error {
	if leader.Self {
		return s.Cluster.CaughtUp(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, followerTime)
	defer cancel()
	err := s.Cluster.CaughtUp(ctx)
	if err != nil && ctx.Err() != nil {
		return noLeader(s.Cluster.Leader())
	}
	return err
}

// isStale reports whether a request accepts the state of this master, which may be behind.
func isStale(r *http.Request) bool { return r.URL.Query().Get("stale") == "true" }

type termKey struct{}

// confirmRefusal returns the refusal of a write if this master has led since the request arrived.
// If another one has led in the meantime, this master did not know what that has written; nothing
// was written here, so it returns CodeNoLeader and the client retries.
func (s *Server) confirmRefusal(ctx context.Context, refusal error) error {
	term, leads := ctx.Value(termKey{}).(uint64)
	if !leads {
		return refusal
	}
	switch object.CodeOf(refusal) {
	case object.CodeInvalid, object.CodeTooLarge, object.CodeNoLeader, object.CodeUnavailable, object.CodeTimeout, object.CodeInternal:
		return refusal // these do not depend on the state
	}
	if err := s.Cluster.Barrier(ctx); err != nil {
		return err
	}
	if now, err := s.Cluster.LeadingTerm(ctx); err != nil || now != term {
		return noLeader(s.Cluster.Leader())
	}
	return refusal
}

// catchUpTime limits how long a master may take to apply what the leader has.
const catchUpTime = 10 * time.Second

// catchUp returns when this master's Snapshot has everything that any master acknowledged before
// the call. A follower asks the leader for the index. Streams begin with it, since they are
// expensive to forward.
func (s *Server) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	l := s.Cluster.Leader()
	if l.Self {
		return s.Cluster.Barrier(ctx)
	}
	if l.API == "" {
		return noLeader(l)
	}
	ctx, stop := s.whileLeading(ctx, l)
	defer stop()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+l.API+"/v1/index", nil)
	if err != nil {
		return err
	}
	r.Header.Set(forwardedHeader, s.Name) // so that it is not forwarded again: only the leader answers
	r.Header.Set(identityHeader, string(object.RoleMaster)+"/"+s.Name)
	resp, err := s.relayTo(l).RoundTrip(r)
	if err != nil {
		return s.leaderError(r, l, err)
	}
	defer resp.Body.Close()
	var at index
	if resp.StatusCode != http.StatusOK {
		return noLeader(l)
	}
	if err := json.NewDecoder(resp.Body).Decode(&at); err != nil {
		return s.leaderError(r, l, err)
	}
	return s.Cluster.WaitApplied(ctx, at.Index)
}
