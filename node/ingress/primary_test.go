package ingress

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

func TestStreamsToAFormerPrimaryAreReset(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	chat := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, err := websocket.Accept(w, r, nil); err == nil {
			<-c.CloseRead(ctx).Done()
		}
	}))
	defer chat.Close()
	f := newForwarding(t, "tcp")
	appPod, chatPod := map[string]string{"a": tcpPod(t, "a")}, map[string]string{"a": chat.Listener.Addr().String()}
	f.service("app", appPod)
	f.service("chat", chatPod)
	f.service("members", chatPod)
	f.services["app"].Spec.Role = object.ServiceRolePrimary
	f.services["chat"].Spec.Role = object.ServiceRolePrimary
	f.ingress("site", simple("", to("/chat", "chat"), to("/members", "members")))
	f.forward(object.IngressSpec{})
	promote := func(app, chat map[string]string) {
		f.service("app", app)
		f.service("chat", chat)
		f.apply()
	}
	open := func(path string) (*websocket.Conn, context.Context) {
		socket, _, err := websocket.Dial(ctx, "ws://"+f.plain()+path, &websocket.DialOptions{HTTPClient: f.client}) //nolint:bodyclose // the library closes it
		must(t, err)
		return socket, socket.CloseRead(ctx)
	}
	forwarded := f.dial()
	asks(t, forwarded, "a")
	socket, socketOpen := open("/chat")
	unaffected, _ := open("/members")

	promote(nil, nil)
	promote(appPod, chatPod)
	promote(nil, nil)
	asks(t, forwarded, "a")
	must(t, socket.Ping(ctx))

	successor := map[string]string{"b": "127.0.0.2:1"} // gets no connection
	promote(successor, successor)
	if _, err := forwarded.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("the forwarded connection was not reset: %v", err)
	}
	<-socketOpen.Done()
	must(t, ctx.Err())
	must(t, unaffected.Ping(ctx))
}
