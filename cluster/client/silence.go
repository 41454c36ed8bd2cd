package client

import (
	"context"
	"io"
	"net/http"
	"time"
)

// A master that hangs or has lost its power does not close its connections. These limits let a node
// reach another master before it counts as lost.
const (
	// answerTime is how long a master may take to begin the answer to a prompt request.
	answerTime = 10 * time.Second
	// maxSilence is the longest time without events on a watch; it allows for one missed bookmark.
	maxSilence = 25 * time.Second
)

// roundTrip sends a request to one master. If that does not answer a prompt request in time, the error is
// context.DeadlineExceeded, and later requests try the other masters first.
func (c *Client) roundTrip(r *http.Request, prompt bool) (*http.Response, error) {
	if !prompt {
		return c.connections().Do(r)
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer time.AfterFunc(c.answerTime, func() {
		c.masters.failed(r.URL.Host, false)
		cancel(context.DeadlineExceeded)
	}).Stop()
	answer, err := c.connections().Do(r.WithContext(ctx))
	if err != nil {
		cancel(nil)
		return nil, err
	}
	answer.Body = cancelingBody{answer.Body, cancel}
	return answer, nil
}

// cancelingBody releases the context of its request when it is closed.
type cancelingBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (b cancelingBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
