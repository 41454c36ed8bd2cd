package client

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

var errSilent = errors.New("it is silent, while another master answers")

// liveness notices that a master with open requests has fallen silent. A master that is frozen or has lost its power
// closes no connection, and a quiet request proves nothing, because it may be a watch or a long plan. The client
// therefore pings a master from which nothing arrives. It leaves only for another master that answers, so a slow or
// broken link of its own ends no request.
type liveness struct {
	client *Client
	addr   string

	mu    sync.Mutex
	open  map[*openRequest]struct{}
	heard time.Time   // the last sign of life, or when the observation began
	timer *time.Timer // calls check; nil while the master is not observed
}

func (c *Client) livenessOf(addr string) *liveness {
	l, known := c.liveness.Load(addr)
	if !known {
		l, _ = c.liveness.LoadOrStore(addr, &liveness{client: c, addr: addr, open: map[*openRequest]struct{}{}})
	}
	return l.(*liveness)
}

// pingAfter is how long the master may be quiet before it gets a ping. It is more than half of the time between two
// heartbeats, so that an idle node sends at most one ping between them.
func (l *liveness) pingAfter() time.Duration { return l.client.masterSilence * 7 / 10 }

func (l *liveness) add(r *openRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[r] = struct{}{}
	if l.timer == nil {
		l.heard = time.Now()
		l.timer = time.AfterFunc(l.pingAfter(), l.check)
	}
}

func (l *liveness) remove(r *openRequest) {
	r.cancel(nil)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, r)
}

func (l *liveness) requests() []*openRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.open))
}

// hear records a sign of life, and postpones the next check unless that is running.
func (l *liveness) hear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard = time.Now()
	if l.timer != nil && l.timer.Stop() {
		l.timer.Reset(l.pingAfter())
	}
}

func (l *liveness) quiet() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.heard)
}

// check leaves the master if it is silent, and schedules the next check while requests are open.
func (l *liveness) check() {
	others := slices.DeleteFunc(l.client.masters.order(false), func(addr string) bool { return addr == l.addr })
	needed := len(others) > 0 && len(l.requests()) > 0
	if needed && l.isSilent(others) {
		l.client.masters.fellSilent(l.addr)
		for _, r := range l.requests() {
			if r.resumable.Load() || l.quiet() >= l.client.maxSilence {
				r.cancel(errSilent)
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if needed {
		l.timer.Reset(l.pingAfter())
	} else if len(others) > 0 && len(l.open) > 0 { // a request has just begun
		l.timer.Reset(0)
	} else {
		l.timer = nil
	}
}

// isSilent reports whether the master fails to answer a ping, although another one that is asked later does.
func (l *liveness) isSilent(others []string) bool {
	c, began := l.client, time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), c.answerTime)
	defer cancel()
	go func() {
		if c.ping(ctx, l.addr) {
			l.hear()
			cancel()
		}
	}()
	staysSilent := func(d time.Duration) bool {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(d):
			return l.quiet() >= time.Since(began)
		}
	}
	step := (c.masterSilence - l.pingAfter()) / 2
	if !staysSilent(step) {
		return false
	}
	c.dropIdleConnections()
	asked := time.Now()
	if !c.pingAny(ctx, others) {
		return false
	}
	return staysSilent(max(step, 2*time.Since(asked))) // a slow link gets more time
}

// pingAny reports whether one of some masters answers.
func (c *Client) pingAny(ctx context.Context, addrs []string) bool {
	answered := make(chan bool, len(addrs))
	for _, addr := range addrs {
		go func() { answered <- c.ping(ctx, addr) }()
	}
	for range addrs {
		if <-answered {
			return true
		}
	}
	return false
}

// ping sends "OPTIONS *", the ping of HTTP/1.1. The HTTP server of every release answers it without calling a handler.
func (c *Client) ping(ctx context.Context, addr string) bool {
	r := &http.Request{Method: http.MethodOptions, URL: &url.URL{Scheme: "https", Host: addr, Path: "*"}, Header: http.Header{}}
	answer, err := c.connections().Transport.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return false
	}
	answer.Body.Close()
	return true
}
