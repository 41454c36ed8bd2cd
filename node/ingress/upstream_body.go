package ingress

import (
	"io"
	"net/http"
	"sync/atomic"
)

// withAttemptBody returns the request for one attempt. When its connection breaks, an HTTP/2 transport closes the
// request's body and waits for the read in progress. If that did not interrupt the read, a gRPC stream whose client
// only listens would never end.
func withAttemptBody(out, in *http.Request) *http.Request {
	if out.Body == nil || in.ProtoMajor < 2 {
		return out
	}
	attempt := *out
	attempt.Body = &attemptBody{from: out.Body, client: in.Body}
	return &attempt
}

// attemptBody closes the client's body only if it has read from it, because no other attempt can use it then.
type attemptBody struct {
	from         io.Reader
	client       io.Closer
	used, closed atomic.Bool
}

func (b *attemptBody) Read(p []byte) (int, error) {
	b.used.Store(true)
	if b.closed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	return b.from.Read(p)
}

func (b *attemptBody) Close() error {
	b.closed.Store(true)
	if !b.used.Load() {
		return nil
	}
	return b.client.Close()
}
