package api

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/api/internal/fanout"
	"github.com/berthdev/berth/cluster/api/internal/peerpatch"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// peersFormat is the first format whose nodes apply an object.PeersPatch.
	peersFormat = 4
	// peersPause is how long a watch collects changes of peers after it has sent some. The leader writes the
	// rules of each policy separately, and they can share a patch only if they are sent together.
	peersPause = 100 * time.Millisecond
)

func (w *watching) patchesPeers() bool {
	return w.network && w.who.Role == object.RoleNode && w.who.Format >= peersFormat
}

// listLine returns the line of an existing object. It leaves long lists of peers to writePeers.
func (s *Server) listLine(w *watching, index uint64, o object.Object) []byte {
	e := object.WatchEvent{Index: index, Op: object.WatchCreate, Ref: o.Ref(), Object: object.Any{Object: o}}
	if rules, ok := o.(*object.PolicyRules); ok && w.patchesPeers() {
		if rest, changes := peerpatch.Split(index, rules); len(changes) > 0 {
			w.peers.Add(changes)
			e.Object.Object = rest
			return encodeLine(w, e, nil)
		}
	}
	return s.lines.encode(w, e, nil)
}

// collectPeers leaves an event to writePeers if it changes only the peers of a policy, and reports whether it did.
func (s *Server) collectPeers(w *watching, e *state.Event) bool {
	before, _ := e.Before.(*object.PolicyRules)
	after, _ := e.After.(*object.PolicyRules)
	if before == nil || after == nil || !w.patchesPeers() || !w.wants(e.Ref, before) || !w.wants(e.Ref, after) {
		return false
	}
	changes := s.lines.peers.Diff(e.Index, before, after)
	if len(changes) == 0 {
		return false
	}
	w.peers.Add(changes)
	return true
}

// writePeers writes the collected changes. It must precede every line with a later index.
func (w *watching) writePeers(out *lineWriter) {
	for _, line := range w.peers.Take() {
		out.line(line)
		w.peersDue = time.Now().Add(peersPause)
	}
}

// nextEvents waits for events. It returns none if ctx ends or the collected changes of peers become due first.
func (w *watching) nextEvents(ctx context.Context, log *fanout.Subscription) ([]*state.Event, error) {
	if !w.peers.Empty() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, w.peersDue)
		defer cancel()
	}
	events, err := log.Next(ctx)
	if ctx.Err() != nil {
		err = nil
	}
	return events, err
}
