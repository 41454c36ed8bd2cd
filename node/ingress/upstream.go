package ingress

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// upstreamKey has everything that connections to a pod depend on.
type upstreamKey struct {
	service  string // its connections can be reset without those of other services
	pod      string // namespace/name
	address  string // host:port
	protocol string // http, h2c, https
	connect  time.Duration
	answer   time.Duration // timeout for the first byte
}

// upstream is a port of a pod with its connections. It keeps connections and counters when tables
// are replaced, until a table does not use it any more.
type upstream struct {
	key       upstreamKey
	transport *http.Transport
	cookie    string // value of the sticky cookie for this pod
	revision  string // the set of the pod

	life    context.Context // ends when the pod is lost or replaced as the primary, which resets its connections
	abandon context.CancelFunc

	service string // the current name of key.service; guarded by Server.mu
	users   int    // number of compiled ingresses that use it; guarded by Server.mu
	active  atomic.Int64
	pending atomic.Int64
	left    atomic.Bool
	drained chan struct{} // closed when it was retired and no request is pending
	once    sync.Once

	unreachable atomic.Bool // see avoid
	checking    sync.Mutex  // held during a test connection and the pause after it
}

func newUpstream(k upstreamKey) *upstream {
	sum := sha256.Sum256([]byte(k.pod))
	u := &upstream{key: k, service: k.service, cookie: hex.EncodeToString(sum[:8]), revision: revisionOf(k.pod), drained: make(chan struct{})}
	u.life, u.abandon = context.WithCancel(context.Background())
	u.transport = u.newTransport()
	return u
}

// revisionOf returns the replica set of a pod, whose name is SET-ORDINAL; for a pod without one,
// the pod's name.
func revisionOf(pod string) string {
	name := pod[strings.IndexByte(pod, '/')+1:]
	if owner, ordinal, _ := strings.CutLast(name, "-"); owner != "" && strings.Trim(ordinal, "0123456789") == "" {
		return owner
	}
	return name
}

func (u *upstream) namespace() string {
	namespace, _, _ := strings.Cut(u.key.pod, "/")
	return namespace
}

// acquire counts a request to the pod; it returns false if the pod has left. It counts before it
// checks left, and retire does the reverse. So either the request notices that the pod has left, or
// the drain notices the request.
func (u *upstream) acquire() bool {
	u.pending.Add(1)
	if u.left.Load() {
		u.endRequest()
		return false
	}
	u.active.Add(1)
	return true
}

// release undoes acquire.
func (u *upstream) release() {
	u.active.Add(-1)
	u.endRequest()
}

// endRequest ends a request that a drain waits for.
func (u *upstream) endRequest() {
	if u.pending.Add(-1) == 0 && u.left.Load() {
		u.once.Do(func() { close(u.drained) })
	}
}

// retire stops sending new requests to the pod. Idle connections are closed immediately, others
// when they become idle.
func (u *upstream) retire() {
	u.left.Store(true)
	if u.pending.Load() == 0 {
		u.once.Do(func() { close(u.drained) })
	}
	u.transport.CloseIdleConnections()
}

// connectError means that the connection failed and another pod may get the request: this one has not received it,
// or it is repeatable.
type connectError struct{ error }

func (e *connectError) Unwrap() error { return e.error }

// Timeout implements net.Error.
func (e *connectError) Timeout() bool {
	var n net.Error
	return errors.As(e.error, &n) && n.Timeout()
}

// newTransport returns the transport for a pod. Each pod has its own, so that its connections can
// be closed when it leaves.
func (u *upstream) newTransport() *http.Transport {
	k := u.key
	t := &http.Transport{
		DialContext:            u.dialHTTP,
		DisableCompression:     true, // the client decides about compression
		MaxIdleConnsPerHost:    1024,
		IdleConnTimeout:        time.Second, // less than that of common servers, whose closing would fail a request
		ResponseHeaderTimeout:  k.answer,
		TLSHandshakeTimeout:    k.connect,
		ExpectContinueTimeout:  time.Second,
		MaxResponseHeaderBytes: 1 << 20,
		Protocols:              new(http.Protocols),
	}
	switch k.protocol {
	case "h2c":
		t.IdleConnTimeout = 90 * time.Second // HTTP/2 announces the end of a connection
		t.Protocols.SetUnencryptedHTTP2(true)
	case "https":
		t.Protocols.SetHTTP1(true)
		t.Protocols.SetHTTP2(true)
		// Requests use the pod's address, which no certificate contains; the cluster's network
		// ensures that the right pod answers.
		t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	default:
		t.Protocols.SetHTTP1(true)
	}
	return t
}
