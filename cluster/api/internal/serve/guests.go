package serve

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Run answers on a plain TCP listener, with TLS on top, until ctx ends; then it waits up to ten seconds for
// open requests.
func Run(ctx context.Context, l net.Listener, config *tls.Config, h http.Handler, log *slog.Logger) error {
	doors := newGuests(l, ctx.Done())
	srv := &http.Server{
		Handler:           h,
		ConnState:         doors.state,
		ConnContext:       connected,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       3 * time.Minute,
		MaxHeaderBytes:    64 << 10,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug), // scanners and broken handshakes
	}
	failed := make(chan error, 1)
	go func() { failed <- srv.Serve(tls.NewListener(doors, config)) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if err := srv.Shutdown(stop); err != nil {
		return srv.Close()
	}
	return nil
}

// Limits of open connections and requests.
const (
	maxGuests   = 2000             // connections without an authenticated client
	idleGuest   = 5 * time.Second  // after how long such a connection may be closed for another
	busyGuest   = 15 * time.Second // the same while it has a request
	maxRequests = 2000             // concurrent requests of one client; a node has one for each pod that stops
)

// guests accepts connections and counts those without an authenticated client. If there are too
// many, it closes the oldest for new ones.
type guests struct {
	net.Listener
	ended      <-chan struct{}
	most       int
	idle, busy time.Duration

	mu   sync.Mutex
	open map[*guest]bool
}

func newGuests(l net.Listener, ended <-chan struct{}) *guests {
	return &guests{Listener: l, ended: ended, most: maxGuests, idle: idleGuest, busy: busyGuest, open: map[*guest]bool{}}
}

// guest is a connection that may not have been authenticated yet.
type guest struct {
	net.Conn
	of     *guests
	opened time.Time
	since  time.Time   // when it was opened, or a request began or ended
	busy   bool        // with a request
	left   atomic.Bool // it is authenticated or closed
}

// Accept implements net.Listener. It waits while there are too many guests.
func (g *guests) Accept() (net.Conn, error) {
	c, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	for !g.makePlace() {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-g.ended:
			_ = c.Close() // the server has ended
			return nil, net.ErrClosed
		}
	}
	x := &guest{Conn: c, of: g, opened: time.Now(), since: time.Now()}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open[x] = true
	return x, nil
}

// makePlace reports whether another connection may be opened. If there are too many, it closes the
// one that has exceeded its time the most.
func (g *guests) makePlace() bool {
	g.mu.Lock()
	if len(g.open) < g.most {
		g.mu.Unlock()
		return true
	}
	var oldest *guest
	var over time.Duration
	for x := range g.open {
		allowed := g.idle
		if x.busy {
			allowed = g.busy
		}
		if spent := time.Since(x.since) - allowed; spent > over {
			oldest, over = x, spent
		}
	}
	g.mu.Unlock()
	if oldest == nil {
		return false
	}
	_ = oldest.Close() // it no longer counts, whatever this returns
	return true
}

// leave removes a connection from those that count.
func (x *guest) leave() {
	if x.left.CompareAndSwap(false, true) {
		x.of.mu.Lock()
		defer x.of.mu.Unlock()
		delete(x.of.open, x)
	}
}

// Close implements net.Conn.
func (x *guest) Close() error {
	x.leave()
	return x.Conn.Close()
}

// guestOf returns the connection below TLS; nil in tests that have none.
func guestOf(c net.Conn) *guest {
	if t, ok := c.(*tls.Conn); ok {
		x, _ := t.NetConn().(*guest)
		return x
	}
	return nil
}

// state follows the state of a connection, as http.Server.ConnState.
func (g *guests) state(c net.Conn, s http.ConnState) {
	x := guestOf(c)
	if x == nil || x.left.Load() || s != http.StateActive && s != http.StateIdle {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	x.busy, x.since = s == http.StateActive, time.Now()
}

type guestKey struct{}

// connected adds a connection to the contexts of its requests, as http.Server.ConnContext.
func connected(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, guestKey{}, guestOf(c))
}

// Opened returns when the connection of a request was accepted; zero in tests that have none.
func Opened(ctx context.Context) time.Time {
	if x, _ := ctx.Value(guestKey{}).(*guest); x != nil {
		return x.opened
	}
	return time.Time{}
}

// MarkAuthenticated records that a client was authenticated on the connection of a request.
func MarkAuthenticated(ctx context.Context) {
	if x, _ := ctx.Value(guestKey{}).(*guest); x != nil && !x.left.Load() {
		x.leave()
	}
}

// OpenRequests counts the concurrent requests of each client.
type OpenRequests struct {
	mu   sync.Mutex
	open map[requestSender]int
}

type requestSender struct {
	role object.Role
	name string
}

// Add counts a request until done is called. It refuses a request beyond the limit.
func (a *OpenRequests) Add(role object.Role, name string) (done func(), err error) {
	key := requestSender{role, name}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open[key] >= maxRequests {
		e := object.Errorf(object.CodeUnavailable, object.Ref{}, "%s has %d requests open at this master, watches included, and may have no more", name, maxRequests)
		e.Hint = "End some of them."
		return nil, e
	}
	if a.open == nil {
		a.open = map[requestSender]int{}
	}
	a.open[key]++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.open[key]--; a.open[key] == 0 {
			delete(a.open, key)
		}
	}, nil
}
