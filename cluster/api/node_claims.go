package api

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/claim"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// claims has the arbiter of the last term in which this master has led.
type claims struct {
	mu      sync.Mutex
	term    uint64
	arbiter *claim.Arbiter
}

// arbiter returns the arbiter of the current term, or CodeNoLeader on a follower.
func (s *Server) arbiter(ctx context.Context) (*claim.Arbiter, error) {
	term, err := s.Cluster.LeadingTerm(ctx)
	if err != nil {
		return nil, err
	}
	s.claims.mu.Lock()
	defer s.claims.mu.Unlock()
	if s.claims.arbiter == nil || term > s.claims.term {
		s.claims.term = term
		s.claims.arbiter = claim.NewArbiter(s.Heartbeat, s.Now())
	}
	return s.claims.arbiter, nil
}

// checkClaim refuses the request of an agent whose node runs on another machine.
func (s *Server) checkClaim(r *http.Request, who caller.Identity) error {
	header := r.Header.Get(claim.Header)
	if who.Role != object.RoleNode || header == "" {
		return nil
	}
	c, err := claim.Decode(header, clientAddress(r))
	if err != nil {
		return err
	}
	return s.admitMachine(r.Context(), who.Name, c)
}

// admitReport records that the holder of a node is running. An agent before format 5 makes no claim, so the address
// in its status counts as one. It repeats that status in each report until one is accepted.
func (s *Server) admitReport(ctx context.Context, who caller.Identity, r *object.Report) error {
	hasAddress := r.Status != nil && r.Status.Address != ""
	if who.Format < claim.Since && hasAddress {
		c := claim.Claim{Machine: object.NodeMachine{Address: r.Status.Address}}
		if err := s.admitMachine(ctx, who.Name, c); err != nil {
			return err
		}
	}
	arbiter, err := s.arbiter(ctx)
	if err != nil {
		return err
	}
	arbiter.Heard(who.Name, s.Now())
	return nil
}

// admitMachine returns nil if a claim is from the holder of a node, or from a machine that now succeeds it.
func (s *Server) admitMachine(ctx context.Context, node string, c claim.Claim) error {
	n, exists := state.Find[*object.Node](s.Cluster.Snapshot(), object.Ref{Kind: object.KindNode, Name: node})
	if !exists {
		return nil
	}
	holder, leads := claim.Holder(n), s.Cluster.Leader().Self
	if c.IsFrom(holder) {
		if leads && c.Updates(holder) {
			return s.recordHolder(ctx, n.Ref(), c)
		}
		return nil
	}
	if !leads {
		return c.Refusal(n, claim.Wait)
	}
	arbiter, err := s.arbiter(ctx)
	if err != nil {
		return err
	}
	verdict := arbiter.Decide(n, c, s.Now())
	if verdict == claim.Succeed {
		return s.recordHolder(ctx, n.Ref(), c)
	}
	refusal := c.Refusal(n, verdict)
	if verdict == claim.Refuse {
		s.recordDuplicate(ctx, n.Ref(), refusal.Message)
	}
	return refusal
}

// recordHolder stores the machine of a claim in its node.
func (s *Server) recordHolder(ctx context.Context, node object.Ref, c claim.Claim) error {
	if s.Cluster.Format() < claim.Since {
		return nil
	}
	_, err := s.committer(ctx).Propose(ctx, "master", "", func(v *state.Snapshot, changes *object.Changeset) error {
		was, exists := state.Find[*object.Node](v, node)
		if !exists || was.Status.Machine == c.Machine {
			return nil
		}
		n := was.Clone().(*object.Node)
		n.Status.Machine = c.Machine
		changes.UpdateStatus(was, n)
		if former := claim.Holder(was); !c.IsFrom(former) {
			message := fmt.Sprintf("the node has stopped reporting from %s, and now runs at %s",
				claim.Locate(former.Address, former.Source), claim.Locate(c.Machine.Address, c.Machine.Source))
			state.Tell(v, changes, node, object.EventSpec{Level: "info", Reason: "node_moved", Message: message, Source: "master", Last: changes.Time})
		}
		return nil
	})
	return err
}

// duplicateEvery limits the events about a duplicate that keeps trying, as agents before format 5 do.
const duplicateEvery = time.Minute

// recordDuplicate writes the event about a refused machine.
func (s *Server) recordDuplicate(ctx context.Context, node object.Ref, message string) {
	const reason = object.ReasonDuplicateIdentity
	ref := object.Ref{Kind: object.KindEvent, Namespace: object.EventNamespace(node), Name: object.EventName(node, reason, message)}
	last, recorded := state.Find[*object.Event](s.Cluster.Snapshot(), ref)
	if recorded && s.Now().Sub(last.Spec.Last) < duplicateEvery {
		return
	}
	s.Log.Warn(message)
	_, err := s.committer(ctx).Propose(ctx, "master", "", func(v *state.Snapshot, changes *object.Changeset) error {
		state.Tell(v, changes, node, object.EventSpec{Level: "warning", Reason: reason, Message: message, Source: "master", Last: changes.Time})
		return nil
	})
	if err != nil {
		s.Log.Warn("cannot record the event about a refused machine", "node", node.Name, "error", err)
	}
}
