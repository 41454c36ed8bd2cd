package ingress

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// lingerTime is how long a closing server waits for a last request on an idle connection, and for the
	// replies of UDP sessions.
	lingerTime = time.Second
	// firstRequestTime is how long it waits for the first request of a connection.
	firstRequestTime = 5 * time.Second
)

// httpClients tracks the HTTP connections. http.Server.Shutdown drops requests that arrive after its call, so a
// closing server first answers those of its open connections, with "Connection: close".
type httpClients struct {
	mu   sync.Mutex
	open map[net.Conn]bool // true until the first request has been answered
}

// track is the ConnState of the servers.
func (h *httpClients) track(c net.Conn, state http.ConnState) {
	if state == http.StateActive {
		return // the server may still drop this request
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if state == http.StateClosed || state == http.StateHijacked {
		delete(h.open, c)
	} else if state == http.StateNew || h.open[c] {
		h.open[c] = state == http.StateNew
	}
}

// expected reports whether further requests are likely, some time after the listeners were closed.
func (h *httpClients) expected(after time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, first := range h.open {
		if after < lingerTime || first && after < firstRequestTime {
			return true
		}
	}
	return false
}

// waitWhile waits until busy returns false or ctx ends. busy gets the time that has passed.
func waitWhile(ctx context.Context, busy func(time.Duration) bool) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for began := time.Now(); ctx.Err() == nil && busy(time.Since(began)); {
		<-tick.C
	}
}

// endOnClose ends an event stream as soon as the server closes. Its client reconnects, and the stream would
// otherwise delay the end of the process.
func (x *exchange) endOnClose(res *http.Response) {
	if x.r.Method != http.MethodGet { // clients do not repeat other requests
		return
	}
	body := res.Body
	stop := context.AfterFunc(x.s.accepting, func() { _ = body.Close() })
	context.AfterFunc(x.r.Context(), func() { stop() })
}
