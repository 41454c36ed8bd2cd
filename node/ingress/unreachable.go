package ingress

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"time"
)

// checkPause is the time between two test connections to a pod.
const checkPause = time.Second

// roundTrip sends a request to the pod. A connection to a node that has vanished reports no error, so a late
// answer causes a test of the pod, which ends with ctx.
func (u *upstream) roundTrip(ctx context.Context, r *http.Request) (*http.Response, error) {
	defer time.AfterFunc(u.connectTimeout(), func() { u.check(ctx) }).Stop()
	if u.key.protocol == "https" {
		r = detectStalls(r)
	}
	res, err := u.transport.RoundTrip(r)
	if err != nil && u.gaveUp(err) && repeatable(r) {
		return nil, &connectError{err}
	}
	return res, err
}

func (u *upstream) connectTimeout() time.Duration { return cmp.Or(u.key.connect, portConnectTimeout) }

// avoid takes a pod out of the choice after a failed connection, until it accepts one again. The tests run in
// the background, so that no client waits for them.
func (u *upstream) avoid(ctx context.Context) {
	if u.unreachable.CompareAndSwap(false, true) {
		go u.check(ctx)
	}
}

// check tests the pod until it accepts a connection or has left, unless another goroutine does so already.
func (u *upstream) check(ctx context.Context) {
	d := net.Dialer{Timeout: u.connectTimeout()}
	for again := true; again && !u.left.Load() && u.checking.TryLock(); again = u.unreachable.Load() && ctx.Err() == nil {
		c, err := d.DialContext(ctx, "tcp", u.key.address)
		if u.unreachable.Store(err != nil); err == nil {
			_ = c.Close() // nothing was sent
		}
		select {
		case <-ctx.Done():
		case <-time.After(checkPause):
		}
		u.checking.Unlock()
	}
}
