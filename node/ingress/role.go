package ingress

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// closeTime is the timeout for requests in progress when a server closes.
const closeTime = 10 * time.Second

// Role runs a Server while its node is an ingress node according to the node's label. When the
// label is removed, it finishes the requests in progress, closes the server and deletes its copies
// of secrets and certificates.
type Role struct {
	node   string
	always bool
	cfg    Config

	withdrawal withdrawal

	mu      sync.Mutex
	view    *object.NetworkView // the last one applied
	server  *Server             // nil if the node is not an ingress node
	closing chan struct{}       // closed when the last server has ended; nil if there was none
	failed  error               // error from closing it
}

// OpenRole returns a Role, which serves nothing before the first Apply. With always, it needs no label.
func OpenRole(node string, always bool, cfg Config) (*Role, error) {
	r := &Role{node: node, always: always, cfg: cfg}
	r.cfg.withdrawn = r.Withdrawn
	return r, nil
}

// serves reports whether the node is an ingress node in a view.
func (r *Role) serves(v *object.NetworkView) bool {
	if r.always {
		return true
	}
	for _, n := range v.Nodes {
		if n.Name == r.node {
			return n.ServesIngress()
		}
	}
	return false
}

// Apply applies a view: it starts or stops the server according to the node's label.
func (r *Role) Apply(ctx context.Context, v *object.NetworkView) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v.Network == nil {
		return nil // the masters have not sent the network yet
	}
	first := r.view == nil
	r.view = v
	r.withdrawal.observe(v, r.node, r.serves(v))
	if r.serves(v) {
		return r.serve(ctx)
	}
	if r.server != nil {
		r.retire()
	} else if first { // the label may have been removed while no agent was running
		return errors.Join(purgeMemory(r.cfg.Memory), acmeDir(r.cfg.Dir).removeCertificates())
	}
	return nil
}

// serve applies the last view to the server, and starts it if necessary; r.mu is held. While the
// previous server is closing there is none, and Ensure tries again.
func (r *Role) serve(ctx context.Context) error {
	if r.server == nil {
		select {
		case <-r.ended():
		default:
			return nil
		}
		s, err := open(r.cfg, r.view)
		r.server = s
		return err
	}
	return r.server.Apply(ctx, r.view)
}

// ended returns a channel that is closed when no server is closing; r.mu is held.
func (r *Role) ended() <-chan struct{} {
	if r.closing == nil {
		r.closing = make(chan struct{})
		close(r.closing)
	}
	return r.closing
}

// retire closes the server in the background; r.mu is held.
func (r *Role) retire() {
	s, done := r.server, make(chan struct{})
	r.server, r.closing = nil, done
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), closeTime)
		defer cancel()
		err := errors.Join(s.Close(ctx), s.vault.purge(), acmeDir(r.cfg.Dir).removeCertificates())
		r.mu.Lock()
		defer r.mu.Unlock()
		r.failed = err
	}()
}

// Ensure calls Server.Ensure if there is a server.
func (r *Role) Ensure(ctx context.Context) ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.view != nil && r.server == nil && r.serves(r.view) {
		if err := r.serve(ctx); err != nil {
			return nil, err
		}
	}
	if r.server == nil {
		err := r.failed
		r.failed = nil
		return nil, err
	}
	return r.server.Ensure(ctx)
}

// current returns the server, or nil.
func (r *Role) current() *Server {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.server
}

// Drain calls Server.Drain if there is a server.
func (r *Role) Drain(ctx context.Context) error {
	if s := r.current(); s != nil {
		return s.Drain(ctx)
	}
	return nil
}

// Traffic returns the counters of the server, which start when the node becomes an ingress node.
func (r *Role) Traffic() []object.SetTraffic {
	if s := r.current(); s != nil {
		return s.Traffic()
	}
	return nil
}

// Requests returns the counters of Traffic together with those of each ingress.
func (r *Role) Requests() map[object.Ref]object.Sample {
	if s := r.current(); s != nil {
		return s.metrics.totals()
	}
	return nil
}

// Close closes the server within closeTime. Secrets stay in memory for the next start.
func (r *Role) Close() error {
	r.mu.Lock()
	s, ended := r.server, r.ended()
	r.server, r.view = nil, nil
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	<-ended // limited by closeTime
	if s == nil {
		return nil
	}
	return s.Close(ctx)
}

// Purge closes the server immediately and removes everything that it has stored on this machine.
func (r *Role) Purge() error {
	r.mu.Lock()
	s, ended := r.server, r.ended()
	r.server, r.view = nil, nil
	r.mu.Unlock()
	<-ended // the last server may still write there
	if s != nil {
		return s.Purge()
	}
	return errors.Join(purgeMemory(r.cfg.Memory), removeDir(r.cfg.Dir))
}
