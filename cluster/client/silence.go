package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

// These limits apply even if the master answers pings, or is the only one, because a single connection can die too.
const (
	// answerTime is how long a master may take to begin the answer to a prompt request.
	answerTime = 2 * timing.Heartbeat
	// maxSilence is the longest time without events on a watch; it allows for one missed bookmark. It is also how long
	// a request that cannot be resumed waits for a silent master.
	maxSilence = 5 * timing.Heartbeat
)

var errMoved = errors.New("the client has moved to another master")

// openRequest is a request from its start until its answer has been closed.
type openRequest struct {
	cancel    context.CancelCauseFunc
	watch     bool
	resumable atomic.Bool // another master can take it over
	// received is when the last bytes of its answer arrived; nil before the answer has begun.
	received atomic.Pointer[time.Time]
}

// roundTrip sends a request to one master, and ends it if that falls silent. If the master does not answer a prompt
// request in time, the error is context.DeadlineExceeded, and later requests try the other masters first.
func (c *Client) roundTrip(r *http.Request, k call) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	open := &openRequest{cancel: cancel, watch: k.watch}
	open.resumable.Store(!k.once)
	master := c.livenessOf(r.URL.Host)
	master.add(open)
	if k.prompt {
		defer time.AfterFunc(c.answerTime, func() {
			c.masters.failed(r.URL.Host, false)
			cancel(context.DeadlineExceeded)
		}).Stop()
	}
	answer, err := c.connections().Do(r.WithContext(ctx))
	if err != nil {
		master.remove(open)
		return nil, err
	}
	master.hear()
	if answer.StatusCode == http.StatusSwitchingProtocols {
		master.remove(open) // the connection now belongs to the caller, and no longer to the context
		return answer, nil
	}
	open.resumable.Store(k.watch)
	open.received.Store(new(time.Now()))
	answer.Body = observedBody{answer.Body, open, master}
	return answer, nil
}

// dropIdleConnections makes the next requests connect again. What has stalled one connection, such as a firewall that
// has lost its state, has probably stalled the idle ones too.
func (c *Client) dropIdleConnections() { c.connections().CloseIdleConnections() }

// observedBody counts the bytes of an answer as signs of life, and ends its request when it is closed.
type observedBody struct {
	io.ReadCloser
	request *openRequest
	master  *liveness
}

func (b observedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.request.received.Store(new(time.Now()))
		b.master.hear()
	}
	return n, err
}

func (b observedBody) Close() error {
	defer b.master.remove(b.request)
	return b.ReadCloser.Close()
}

// MoveWatches interrupts the client's watches, so that they resume on new connections, and at another master if there
// is one. It is for a caller that knows that it is missing changes. A watch that is receiving data continues, because
// it may be in the middle of a long list. MoveWatches reports whether it has interrupted any.
func (c *Client) MoveWatches() (moved bool) {
	for _, value := range c.liveness.Range {
		master := value.(*liveness)
		for _, r := range master.requests() {
			received := r.received.Load()
			if r.watch && received != nil && time.Since(*received) >= c.secondTry/2 {
				c.masters.failed(master.addr, false)
				c.dropIdleConnections()
				r.cancel(errMoved)
				moved = true
			}
		}
	}
	return moved
}
