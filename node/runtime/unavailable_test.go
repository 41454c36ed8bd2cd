package runtime

import (
	"context"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/berthdev/berth/node/runtime/runtimetest"
)

// A probe counts every other error as a failure of its container, which the node would then stop.
func TestConnectionBreaksDuringACommand(t *testing.T) {
	var broken atomic.Pointer[string]
	breakCall := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if name := broken.Load(); name != nil && *name == path.Base(method) {
			return status.Error(codes.Unavailable, "error reading from server: connection reset by peer")
		}
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	c := testConfig(t)
	c.dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(breakCall)}
	r := open(t, c)
	t.Cleanup(func() { r.Close() })
	p := runtimetest.NewWorld(t, r).For(t)
	s := p.Start(p.Spec("web", "wait"))
	expectSameProcess(p, s)

	for _, call := range []string{"Exec", "Start", "Wait"} {
		broken.Store(&call)
		_, err := p.Exec(t.Context(), s.ID, []string{"/program", "exit", "0"}, time.Minute)
		broken.Store(nil)
		expectUnavailable(t, "a command whose call of "+call+" fails", err)
		expectSameProcess(p, s)
	}
}
