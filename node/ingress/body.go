package ingress

import (
	"errors"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/node/internal/spool"
)

var bodyLimits = spool.Limits{MemoryEach: 1 << 20, Memory: 32 << 20, DiskEach: 512 << 20, Disk: 2 << 30}

// bodyStall is how long a buffered body may make no progress.
const bodyStall = time.Minute

// isStream reports whether the client may wait for the pod before it sends the rest of a request.
func isStream(r *http.Request) bool { return r.Header.Get("Upgrade") != "" || isGRPC(r.Header) }

// bufferBody reads the body before a pod is chosen. If that fails, it answers and returns false.
func (x *exchange) bufferBody() bool {
	scratch := x.s.buffers.Get()
	defer x.s.buffers.Put(scratch)
	from := impatientReader{x.r.Body, http.NewResponseController(x.w.ResponseWriter), x.s.cfg.bodyStall}
	x.buffered, x.err = x.s.spool.Store(&from, scratch)
	x.waited = time.Since(x.began)
	var large *http.MaxBytesError
	switch {
	case x.err == nil:
		from.relent()
		return true
	case errors.As(x.err, &large):
		x.answer(http.StatusRequestEntityTooLarge, "the body is too large")
	case errors.Is(x.err, os.ErrDeadlineExceeded):
		x.answer(http.StatusRequestTimeout, "the body did not arrive")
	default:
		x.answer(http.StatusBadRequest, "the body is incomplete")
	}
	return false
}

// impatientReader limits the time of each read from a client. The deadlines fail only on a closed connection.
type impatientReader struct {
	body     io.Reader
	client   *http.ResponseController
	patience time.Duration
}

func (r *impatientReader) Read(p []byte) (int, error) {
	if r.patience > 0 {
		_ = r.client.SetReadDeadline(time.Now().Add(r.patience))
	}
	return r.body.Read(p)
}

// relent removes the limit, because a transport may read after the handler has returned.
func (r *impatientReader) relent() {
	r.patience = 0
	_ = r.client.SetReadDeadline(time.Time{})
}

// setBody gives the request for the pod its body.
func (x *exchange) setBody(out *http.Request) {
	x.body = &kept{from: out.Body}
	out.Body = x.body
	if x.buffered == nil {
		return
	}
	x.body.from = x.buffered
	x.body.arrived.Store(x.buffered.Whole)
	out.Header.Del("Expect")
	if x.buffered.Whole && len(out.Trailer) == 0 { // many frameworks ignore a body without a length
		out.ContentLength = x.buffered.Size()
		out.TransferEncoding = nil
	}
	if out.ContentLength == 0 {
		out.Body = nil
	}
}

// kept is a body that stays open for further attempts: a transport closes it when it cannot
// connect. The proxy closes the original in the end.
type kept struct {
	from    io.Reader
	arrived atomic.Bool // the client has sent all of it
}

func (k *kept) Read(p []byte) (int, error) {
	n, err := k.from.Read(p)
	if errors.Is(err, io.EOF) {
		k.arrived.Store(true)
	}
	return n, err
}

func (*kept) Close() error { return nil }

// keepReading lets a response begin before its request has ended. By default, Go's HTTP/1 server then discards and
// closes the body, which breaks the connection to the pod.
func (x *exchange) keepReading(res *http.Response) {
	if x.body == nil || x.r.ProtoMajor > 1 || res.StatusCode == http.StatusSwitchingProtocols {
		return
	}
	_ = http.NewResponseController(x.w.ResponseWriter).EnableFullDuplex() // only the writers of tests lack it
	if !x.body.arrived.Load() {
		res.Header.Set("Connection", "close") // an unread remainder must not become the next request
		x.proxy.FlushInterval = -1            // the client may wait for this response
	}
}
