package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// world is a follower's transport and a leader, connected in memory.
type world struct {
	*Transport
	closing chan struct{} // of the leader
	release chan struct{} // ends the requests for /wait
	old     bool          // the leader offers no relay

	mu     sync.Mutex
	conns  []net.Conn
	relays int
	accept chan net.Conn
}

func (w *world) Accept() (net.Conn, error) {
	if c, ok := <-w.accept; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (w *world) Close() error   { close(w.accept); return nil }
func (w *world) Addr() net.Addr { return &net.TCPAddr{} }

func (w *world) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	w.accept <- far
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conns = append(w.conns, far)
	return near, nil
}

func (w *world) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.conns {
		c.Close()
	}
}

// echo answers with the way, the address, a header and the body of a request.
func (w *world) echo(way string) http.HandlerFunc {
	return func(out http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/wait":
			<-w.release
		case "/close":
			out.Header().Set("Connection", "close")
		}
		body, _ := io.ReadAll(r.Body)
		out.WriteHeader(http.StatusCreated)
		fmt.Fprintf(out, "%s %s %s %s", way, r.URL.RequestURI(), r.Header["X"], body)
	}
}

// inWorld runs a test after a first request, which has opened a relay if the leader offers one.
func inWorld(t *testing.T, old bool, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{closing: make(chan struct{}), release: make(chan struct{}), accept: make(chan net.Conn), old: old}
		w.Transport = &Transport{Direct: &http.Transport{DialContext: w.dial}, URL: "http://leader/relay"}
		mux := http.NewServeMux()
		mux.Handle("/", w.echo("direct"))
		mux.HandleFunc("/relay", func(out http.ResponseWriter, r *http.Request) {
			w.mu.Lock()
			w.relays++
			w.mu.Unlock()
			if w.old || Serve(out, r, w.echo("relayed"), w.closing) != nil {
				http.NotFound(out, r)
			}
		})
		server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
		go func() { _ = server.Serve(w) }()
		defer server.Close()
		defer w.cut()
		w.expect(t, "direct", "/", "first")
		synctest.Wait()
		test(t, w)
	})
}

func (w *world) post(ctx context.Context, path, body string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://leader"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header["X"] = []string{"a", "b"}
	answer, err := w.RoundTrip(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return fmt.Sprintf("%d %s", answer.StatusCode, text), err
}

func (w *world) expect(t *testing.T, way, path, body string) {
	t.Helper()
	if got, err := w.post(t.Context(), path, body); err != nil || got != fmt.Sprintf("201 %s %s [a b] %s", way, path, body) {
		t.Errorf("%s, which should be %s: %.80q, %v", path, way, got, err)
	}
}

func TestConcurrentRequestsShareAConnection(t *testing.T) {
	inWorld(t, false, func(t *testing.T, w *world) {
		before := len(w.conns)
		var all sync.WaitGroup
		for i := range 2 * queueLength {
			all.Go(func() { w.expect(t, "relayed", "/wait", fmt.Sprint(i)) })
		}
		synctest.Wait()
		w.expect(t, "relayed", "/a%2Fb?c=d", "") // those that wait do not delay it
		close(w.release)
		if all.Wait(); len(w.conns) != before {
			t.Errorf("%d connections were opened", len(w.conns)-before)
		}
		w.expect(t, "direct", "/", strings.Repeat("x", maxBody+1))
	})
}

func TestLeaderWithoutRelays(t *testing.T) {
	inWorld(t, true, func(t *testing.T, w *world) {
		w.expect(t, "direct", "/", "second")
		if synctest.Wait(); w.relays != 1 {
			t.Errorf("%d attempts to open a relay without a pause", w.relays)
		}
	})
}

// A relay that ends is replaced. Its open request is answered unless the connection is lost.
func TestEndOfARelay(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*testing.T, *world, context.CancelFunc)
		want error
	}{
		"the connection breaks": {func(_ *testing.T, w *world, _ context.CancelFunc) { w.cut() }, errBroken},
		"it stays silent":       {func(_ *testing.T, _ *world, giveUp context.CancelFunc) { giveUp() }, context.Canceled},
		"the leader asks for another": {func(t *testing.T, w *world, _ context.CancelFunc) {
			w.expect(t, "relayed", "/close", "")
		}, nil},
		"the leader stops": {func(_ *testing.T, w *world, _ context.CancelFunc) {
			close(w.closing)
			w.closing = make(chan struct{})
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, false, func(t *testing.T, w *world) {
				ctx, giveUp := context.WithCancel(t.Context())
				defer giveUp()
				result := make(chan error, 1)
				go func() {
					_, err := w.post(ctx, "/wait", "")
					result <- err
				}()
				synctest.Wait()
				c.end(t, w, giveUp)
				synctest.Wait()
				close(w.release)
				if err := <-result; !errors.Is(err, c.want) {
					t.Errorf("the open request: %v, want %v", err, c.want)
				}
				synctest.Wait()
				w.expect(t, "direct", "/", "")
				synctest.Wait()
				w.expect(t, "relayed", "/", "")
			})
		})
	}
}
