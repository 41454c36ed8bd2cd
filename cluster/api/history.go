package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// checkHistory refuses a client that has seen a later history than this master has. It also refuses the nodes of an
// earlier cluster while this one has only its keys: they would stop all their pods.
func (s *Server) checkHistory(r *http.Request, who caller.Identity) error {
	v := s.Cluster.Snapshot()
	if seen := object.History(r.Header.Get(object.HistoryHeader)); seen > v.History() {
		return object.OutdatedMaster(s.Name, seen)
	}
	if forgotten(v, who) && v.Recovery().Empty {
		return &object.Error{Code: object.CodeUnavailable, Reason: object.ReasonAwaitsRestore, Message: "master " + s.Name + " was started with the keys of an earlier cluster, and does not have its state yet",
			Hint: "Restore it with berth snapshot restore. To keep the empty cluster instead, start the node with a new join token."}
	}
	return nil
}

// addHistoryHeader names the history that the response belongs to.
func (s *Server) addHistoryHeader(h http.Header) {
	if history := s.Cluster.Snapshot().History(); history != "" {
		h.Set(object.HistoryHeader, string(history))
	}
}

// forgotten reports whether the caller is a node that a recovered state knows nothing about.
func forgotten(v *state.Snapshot, who caller.Identity) bool {
	if who.Role != object.RoleNode || v.Recovery() == nil {
		return false
	}
	_, known := v.Get(object.Ref{Kind: object.KindNode, Name: who.Name})
	_, recorded := v.Get(caller.CertificateRef(who.Session.Serial))
	return !known && !recorded
}

// raftPeer is a Cluster that other masters reach by a network.
type raftPeer interface {
	// Peer returns the address of this master's Raft, and its group.
	Peer() (address string, group object.History)
}

// addRaftHeader gives another master the address of this one's Raft. It needs neither a leader nor a membership, which
// is what masters with new addresses lack.
func (s *Server) addRaftHeader(h http.Header, r *http.Request) {
	noting, _ := s.Cluster.(notingCluster)
	peer, ok := noting.Cluster.(raftPeer)
	if !ok || r.TLS == nil || r.URL.Path != "/healthz" {
		return
	}
	if _, role, err := s.Identity.Authenticate(*r.TLS); err == nil && role == string(object.RoleMaster) {
		address, group := peer.Peer()
		h.Set(object.RaftHeader, address+" "+string(group))
	}
}

// checkSince returns CodeGone for an index that the log has not reached, because it is of another history.
func (s *Server) checkSince(ctx context.Context, since uint64) error {
	if since <= s.Cluster.Snapshot().Index() {
		return nil
	}
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	if since <= s.Cluster.Snapshot().Index() {
		return nil
	}
	return &object.Error{Code: object.CodeGone, Message: "the log has not reached that index; the cluster may have been restored", Hint: "List the objects again and watch from the index of that list."}
}

// resyncPatience is how long a node's watch waits before the node has to ask again.
const resyncPatience = 10 * time.Second

// awaitResync delays the list of a node's pods until the masters have compared them with a recovered state.
// Otherwise the node would stop the pods that are newer than that state.
func (s *Server) awaitResync(ctx context.Context, w *watching) error {
	if w.who.Role != object.RoleNode || w.who.Format < object.HistorySince || !slices.Contains(w.kinds, object.KindPod) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resyncPatience)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for v := s.Cluster.Snapshot(); forgotten(v, w.who) || v.Resync(w.who.Name).Undecided(); v = s.Cluster.Snapshot() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return object.Errorf(object.CodeTimeout, object.Ref{Kind: object.KindNode, Name: w.who.Name}, "has to report its pods first, because the cluster was recovered")
		}
	}
	return nil
}
