package relay

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// drainTime is how long the requests of a relay that is closing may take.
const drainTime = 10 * time.Second

// Serve turns the connection of a request into a relay, and passes its requests to a handler as if each had
// arrived on that connection. It returns when the connection has ended, or when closing is closed and the open
// requests are answered. The error says why the connection could not be taken over.
func Serve(w http.ResponseWriter, r *http.Request, h http.Handler, closing <-chan struct{}) error {
	conn, _, err := http.NewResponseController(w).Hijack() // the follower sends nothing before the answer
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	go func() {
		select {
		case <-closing:
			_ = conn.SetReadDeadline(time.Now()) // it fails only if the connection is closed
			defer time.AfterFunc(drainTime, cancel).Stop()
			<-ctx.Done()
		case <-ctx.Done():
		}
	}()
	answers := make(chan *message, queueLength)
	go func() {
		defer cancel()
		if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+Protocol+"\r\n\r\n"); err == nil {
			_ = send(conn, answers, ctx.Done()) // the follower reports a broken connection
		}
	}()
	var open sync.WaitGroup
	idle := make(chan *message)
	_ = receive(conn, func(m *message) { // the follower reports a broken connection
		select {
		case idle <- m:
		default:
			open.Go(func() {
				work(m, idle, func(m *message) {
					select {
					case answers <- answer(ctx, h, r, m):
					case <-ctx.Done():
					}
				})
			})
		}
	})
	close(idle)
	open.Wait()
	close(answers)
	<-ctx.Done()
	return nil
}

// idleTime is how long a goroutine waits for another request.
const idleTime = 100 * time.Millisecond

// work handles a message, and further ones as long as they keep coming. A new goroutine for each would spend a
// tenth of the request's time growing its stack.
func work(m *message, more <-chan *message, handle func(*message)) {
	timer := time.NewTimer(idleTime)
	defer timer.Stop()
	for m != nil {
		handle(m)
		timer.Reset(idleTime)
		select {
		case m = <-more:
		case <-timer.C:
			return
		}
	}
}

// answer calls the handler for a message that has arrived on the connection of a request.
func answer(ctx context.Context, h http.Handler, outer *http.Request, m *message) *message {
	target, err := url.ParseRequestURI(m.URI)
	if err != nil {
		return &message{ID: m.ID, Status: http.StatusBadRequest}
	}
	r := outer.WithContext(ctx)
	r.Method, r.URL, r.RequestURI, r.Header = m.Method, target, m.URI, m.header()
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(m.Body)), int64(len(m.Body))
	w := &recorder{header: http.Header{}}
	h.ServeHTTP(w, r)
	w.WriteHeader(http.StatusOK)
	return &message{ID: m.ID, Status: w.status, Header: flatten(w.header), Body: w.body}
}

// recorder is an http.ResponseWriter that keeps the answer.
type recorder struct {
	header http.Header
	status int
	body   []byte
}

func (w *recorder) Header() http.Header { return w.header }

func (w *recorder) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

func (w *recorder) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.body = append(w.body, b...)
	return len(b), nil
}

// SetReadDeadline has no effect, because the body has arrived. Without it, each call of an
// http.ResponseController would build an error.
func (w *recorder) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline has no effect, because writes do not wait.
func (w *recorder) SetWriteDeadline(time.Time) error { return nil }
