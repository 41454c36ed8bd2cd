package client

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/internal/tunnel"
	"github.com/berthdev/berth/cluster/object"
)

const (
	// A node offers its tunnel again after one or two times offerPeriod, if a master has not needed it.
	offerPeriod = time.Minute
	// tunnelRetry is the longest pause after a failure, and the time until a new master is noticed.
	tunnelRetry = 5 * time.Second
)

// WithTunnels returns a listener for the API of a node. Besides the connections of l, it accepts those of masters
// that cannot reach l, through tunnels that it opens to them. It starts with the first Accept.
func (c *Client) WithTunnels(l net.Listener, node string, log *slog.Logger) net.Listener {
	ctx, cancel := context.WithCancel(context.Background())
	t := &tunnelListener{Listener: l, client: c, node: node, log: log, accepted: make(chan accepted), closed: ctx.Done(), cancel: cancel}
	t.start = sync.OnceFunc(func() {
		go t.followMasters(ctx)
		go func() {
			for ctx.Err() == nil {
				t.pass(l.Accept())
			}
		}()
	})
	return t
}

type tunnelListener struct {
	net.Listener
	client        *Client
	node          string
	log           *slog.Logger
	accepted      chan accepted
	closed        <-chan struct{}
	start, cancel func()
}

type accepted struct {
	conn net.Conn
	err  error
}

// Accept implements net.Listener.
func (t *tunnelListener) Accept() (net.Conn, error) {
	t.start()
	select {
	case a := <-t.accepted:
		return a.conn, a.err
	case <-t.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (t *tunnelListener) Close() error {
	t.cancel()
	return t.Listener.Close()
}

// pass hands a result to Accept.
func (t *tunnelListener) pass(conn net.Conn, err error) {
	select {
	case t.accepted <- accepted{conn, err}:
	case <-t.closed:
		if err == nil {
			conn.Close()
		}
	}
}

// followMasters offers a tunnel to each master that the client knows.
func (t *tunnelListener) followMasters(ctx context.Context) {
	var offering sync.Map
	for tick := time.Tick(tunnelRetry); ; {
		for _, master := range t.client.masters.order(false) {
			if _, begun := offering.LoadOrStore(master, true); !begun {
				go func() {
					defer offering.Delete(master)
					t.keepOffering(ctx, master)
				}()
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// keepOffering returns when ctx ends or the master has left the cluster.
func (t *tunnelListener) keepOffering(ctx context.Context, master string) {
	pauses := retryPauses(tunnelRetry)
	for slices.Contains(t.client.masters.order(false), master) {
		began := time.Now()
		err, pause := t.offer(ctx, master), offerPeriod+rand.N(offerPeriod)
		if time.Since(began) > offerPeriod {
			pauses.Reset()
		}
		if err != nil {
			t.log.Debug("there is no tunnel to a master", "master", master, "error", err)
			pause = pauses.NextBackOff()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// offer serves a tunnel until it fails. It returns nil if the master does not need one, or is too old to know them.
func (t *tunnelListener) offer(ctx context.Context, master string) error {
	r, err := t.client.send(ctx, master, call{method: http.MethodGet, path: "/v1/nodes/" + t.node + "/tunnel", upgrade: tunnel.Protocol})
	if e, ok := errors.AsType[*object.Error](err); ok && e.Code == object.CodeNotFound && e.Ref.IsZero() {
		return nil
	} else if err != nil {
		return err
	}
	conn, ok := r.Body.(io.ReadWriteCloser)
	if !ok || r.StatusCode != http.StatusSwitchingProtocols {
		return r.Body.Close()
	}
	t.log.Info("a master cannot reach this node's port, and uses a tunnel", "master", master)
	return tunnel.Accept(ctx, conn, func(c net.Conn) { t.pass(c, nil) })
}
