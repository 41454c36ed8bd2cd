package relay

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"
)

const (
	maxBody   = 64 << 10        // of a request; a longer one would delay the others
	openTime  = 5 * time.Second // for the upgrade
	openPause = time.Second     // between attempts
)

// Transport is an http.RoundTripper for one master. It sends requests over a relay, which it opens in the
// background. It passes a request to Direct while there is no relay, or if the body is long or of unknown
// length. After an error of the relay it is unknown whether the request was carried out.
type Transport struct {
	Direct http.RoundTripper
	URL    string // that calls Serve

	mu      sync.Mutex // also guards streams
	current *stream
	opening bool
	closed  bool
	failed  time.Time // when the last attempt to open a relay failed
}

// stream is an open relay.
type stream struct {
	conn     io.ReadWriteCloser
	requests chan *message
	broken   chan struct{} // closed when no more answers arrive

	sent, answered uint64
	waiting        map[uint64]chan<- *message
}

var errBroken = errors.New("the connection has ended")

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.ContentLength > maxBody || r.ContentLength <= 0 && r.Body != nil && r.Body != http.NoBody {
		return t.Direct.RoundTrip(r)
	}
	m := &message{Method: r.Method, URI: r.URL.RequestURI(), Header: flatten(r.Header), Body: make([]byte, max(r.ContentLength, 0))}
	if r.Body != nil {
		defer r.Body.Close()
		if _, err := io.ReadFull(r.Body, m.Body); err != nil {
			return nil, err
		}
		_, _ = io.Copy(io.Discard, r.Body) // the server has to see the end
	}
	reply := make(chan *message, 1)
	s, answered := t.enter(m, reply)
	if s == nil {
		direct := r.WithContext(r.Context())
		if len(m.Body) > 0 {
			direct.Body = io.NopCloser(bytes.NewReader(m.Body))
		}
		return t.Direct.RoundTrip(direct)
	}
	a, err := s.exchange(r.Context(), m, reply)
	if err != nil {
		t.leave(s, m.ID, func() bool { return s.answered == answered }) // a silent connection may be dead
		return nil, err
	}
	h := a.header()
	t.leave(s, m.ID, func() bool { return h.Get("Connection") == "close" })
	h.Set("Content-Length", strconv.Itoa(len(a.Body)))
	return &http.Response{StatusCode: a.Status, Header: h, Body: io.NopCloser(bytes.NewReader(a.Body)), ContentLength: int64(len(a.Body)), Request: r}, nil
}

func (s *stream) exchange(ctx context.Context, m *message, reply <-chan *message) (*message, error) {
	for requests := s.requests; ; requests = nil {
		select {
		case requests <- m:
		case a := <-reply:
			return a, nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-s.broken:
			if len(reply) == 0 {
				return nil, errBroken
			}
		}
	}
}

// enter gives a message its ID on the current stream, and returns that with its number of answers so far. If
// there is none, it returns nil and begins to open one.
func (t *Transport) enter(m *message, reply chan<- *message) (s *stream, answered uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s = t.current; s == nil {
		if !t.opening && !t.closed && time.Since(t.failed) >= openPause {
			t.opening = true
			go t.run()
		}
		return nil, 0
	}
	s.sent++
	m.ID, s.waiting[s.sent] = s.sent, reply
	return s, s.answered
}

// leave ends a request. If retire returns true, the stream gets no more requests, and is closed after its last one.
func (t *Transport) leave(s *stream, id uint64, retire func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if delete(s.waiting, id); t.current == s && retire() {
		t.current = nil
	}
	if t.current != s && len(s.waiting) == 0 {
		go s.conn.Close() // TLS may wait to send its last message
	}
}

// run opens a stream, and reads its answers until it ends.
func (t *Transport) run() {
	s := t.open()
	t.mu.Lock()
	if t.current, t.opening = s, false; s == nil {
		t.failed = time.Now()
	}
	t.mu.Unlock()
	if s == nil {
		return
	}
	go func() {
		defer s.conn.Close()
		_ = send(s.conn, s.requests, s.broken) // receive fails, too
	}()
	t.leave(s, 0, func() bool { return t.closed })
	_ = receive(s.conn, func(a *message) { // the requests that wait report it
		t.mu.Lock()
		defer t.mu.Unlock()
		s.answered++
		select {
		case s.waiting[a.ID] <- a:
		default: // its sender has given up
		}
	})
	t.leave(s, 0, func() bool { return true })
	close(s.broken)
}

// open returns a new stream, or nil if the master is unreachable or offers none.
func (t *Transport) open() *stream {
	ctx, cancel := context.WithTimeout(context.Background(), openTime)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, t.URL, nil)
	if err != nil {
		return nil
	}
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", Protocol)
	answer, err := t.Direct.RoundTrip(r)
	if err != nil {
		return nil
	}
	conn, upgraded := answer.Body.(io.ReadWriteCloser)
	if !upgraded {
		answer.Body.Close()
		return nil
	}
	return &stream{conn: conn, requests: make(chan *message, queueLength), broken: make(chan struct{}), waiting: map[uint64]chan<- *message{}}
}

// Close ends the relay once its open requests are answered. Later requests are passed to Direct.
func (t *Transport) Close() {
	t.mu.Lock()
	s := t.current
	t.closed = true
	t.mu.Unlock()
	if s != nil {
		t.leave(s, 0, func() bool { return true })
	}
}
