package ingress

import (
	"cmp"
	"context"
	"net"
	"time"
)

// reconnectPause is the time between two attempts to connect to a pod that is avoided.
const reconnectPause = time.Second

// avoid takes a pod out of the choice after a failed connection, until it accepts one again. The attempts run in
// the background, so that no client waits for them. They end with ctx, or when the pod leaves.
func (u *upstream) avoid(ctx context.Context) {
	if !u.unreachable.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer u.unreachable.Store(false)
		d := net.Dialer{Timeout: cmp.Or(u.key.connect, portConnectTimeout)}
		for {
			select {
			case <-ctx.Done():
				return
			case <-u.drained:
				return
			case <-time.After(reconnectPause):
			}
			if c, err := d.DialContext(ctx, "tcp", u.key.address); err == nil {
				_ = c.Close() // nothing was sent
				return
			}
		}
	}()
}
