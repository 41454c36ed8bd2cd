package openssh

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// A failed login is not repeated for these times. Servers ban clients whose logins are refused too often.
const (
	pauseAfterFailure = 2 * time.Second
	pauseAfterRefusal = time.Minute
)

// gateway is one of the hosts of a Dialer.
type gateway struct {
	host     Host
	options  atomic.Pointer[Options]
	borrowed bool // the connection belongs to the caller of Add, so the gateway neither closes nor replaces it
	conn     atomic.Pointer[Conn]

	mu       sync.Mutex // held during a login
	failure  error      // of the last login
	retryAt  time.Time
	prompted bool // the last login has failed despite a prompt
}

// connect returns the gateway's connection, and logs in if it has none. The login has no context, because all
// requests share it, and it may take longer than any of them waits.
func (g *gateway) connect() (*Conn, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if conn := g.conn.Load(); conn.isOpen() || g.borrowed {
		return conn, nil
	}
	if g.failure == nil || time.Now().After(g.retryAt) {
		g.record(Connect(context.Background(), g.host, *g.options.Load()))
		g.prompted = false
	}
	return g.conn.Load(), g.failure
}

// prompt repeats a failed login on the terminal if that may help, and reports whether the gateway is now connected.
func (g *gateway) prompt(ctx context.Context) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if needsPrompt(g.failure) && !g.prompted {
		options := *g.options.Load()
		options.Prompt = true
		g.record(WithTerminal(ctx, func() (*Conn, error) { return login(ctx, g.host, options) }))
		g.prompted = g.failure != nil
	}
	return g.isOpen()
}

func (g *gateway) record(conn *Conn, err error) {
	g.conn.Store(conn)
	g.failure = err
	g.retryAt = time.Now().Add(pauseAfterRefusal)
	if errors.Is(err, ErrUnreachable) {
		g.retryAt = time.Now().Add(pauseAfterFailure)
	}
}

func (g *gateway) isOpen() bool { return g.conn.Load().isOpen() }
