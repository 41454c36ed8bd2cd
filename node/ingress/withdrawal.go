package ingress

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// withdrawal takes a drained node out of its load balancers while it keeps serving. That happens only while another
// node can take over, and after the balancers have had time to start using that node.
type withdrawal struct {
	begins atomic.Pointer[time.Time] // nil unless the node is drained and relieved; every request reads it

	mu         sync.Mutex
	viewed     bool
	serves     bool
	relieved   bool          // another node can take over
	relievedAt time.Time     // zero if that has been so since the first view
	delay      time.Duration // until load balancers notice a change
}

// observe records a view, and whether the node is an ingress node in it.
func (w *withdrawal) observe(v *object.NetworkView, node string, serves bool) {
	drained, relieved := false, false
	if i := slices.IndexFunc(v.Nodes, func(n *object.Node) bool { return n.Name == node }); i >= 0 {
		drained = v.Nodes[i].Spec.Drain
		relieved = slices.ContainsFunc(v.Nodes, func(n *object.Node) bool { return n.TakesOverIngress(v.Nodes[i]) })
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.viewed && relieved && !w.relieved {
		w.relievedAt = time.Now()
	}
	w.viewed, w.serves, w.relieved = true, serves, relieved
	w.delay = cmp.Or(v.Network.Spec.DrainDelay.D(), timing.DrainDelay)
	if !drained || !relieved {
		w.begins.Store(nil)
		return
	}
	wait := max(0, time.Until(w.relievedAt.Add(w.delay)))
	w.begins.CompareAndSwap(nil, new(time.Now().Add(wait)))
}

// hasLasted reports whether the withdrawal began at least some time ago.
func (w *withdrawal) hasLasted(d time.Duration) bool {
	begins := w.begins.Load()
	return begins != nil && time.Since(*begins) >= d
}

// Withdrawn reports whether clients should move to other ingress nodes, because this one is drained.
func (r *Role) Withdrawn() bool { return r.withdrawal.hasLasted(0) }

// InRotation reports whether load balancers may be sending requests to the node. Before the first view it assumes so,
// because a restart of the agent must not end the wait of a drain.
func (r *Role) InRotation() bool {
	w := &r.withdrawal
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.viewed || w.serves && !w.hasLasted(w.delay)
}

// shedsClients reports whether connections end after their next response, so that their clients connect elsewhere.
func (s *Server) shedsClients() bool {
	return s.accepting.Err() != nil || s.cfg.withdrawn != nil && s.cfg.withdrawn()
}
