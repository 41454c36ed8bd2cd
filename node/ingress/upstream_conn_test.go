package ingress

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/interop/grpc_testing"

	"github.com/berthdev/berth/cluster/object"
)

// abandon applies a view in which the pods at 127.0.0.1 belong to the node n1.
func (w *world) abandon(nodes ...string) {
	v := w.view()
	v.Nodes = []*object.Node{{Meta: object.Meta{Name: "n1"}, Spec: object.NodeSpec{PodRange: "127.0.0.1/32"}}}
	v.Abandoned = nodes
	if err := w.s.Apply(w.t.Context(), v); err != nil {
		w.t.Fatal(err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStreamsEndOnlyWhenTheirPodIsLost(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	chat := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, err := websocket.Accept(w, r, nil); err == nil {
			<-c.CloseRead(ctx).Done()
		}
	}))
	defer chat.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	rpc := grpc.NewServer()
	grpc_testing.RegisterTestServiceServer(rpc, &calls{})
	go rpc.Serve(l)
	defer rpc.Stop()

	f := newForwarding(t, "tcp")
	f.service("app", map[string]string{"a": tcpPod(t, "a")})
	f.service("chat", map[string]string{"chat": chat.Listener.Addr().String()})
	f.service("rpc", map[string]string{"rpc": l.Addr().String()})
	f.ingress("site", simple("", to("/chat", "chat"), object.IngressPath{Path: "/", Service: "rpc", Protocol: "h2c"}))
	f.forward(object.IngressSpec{})

	forwarded := f.dial()
	socket, _, err := websocket.Dial(ctx, "ws://"+f.plain()+"/chat", &websocket.DialOptions{HTTPClient: f.client}) //nolint:bodyclose // the library closes it
	must(t, err)
	socketOpen := socket.CloseRead(ctx)
	conn, err := grpc.NewClient(f.plain(), grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	defer conn.Close()
	stream, err := grpc_testing.NewTestServiceClient(conn).FullDuplexCall(ctx)
	must(t, err)
	useAll := func() {
		asks(t, forwarded, "a")
		must(t, socket.Ping(ctx))
		must(t, stream.Send(&grpc_testing.StreamingOutputCallRequest{}))
		_, err := stream.Recv()
		must(t, err)
	}

	useAll()
	f.abandon("n1") // the last endpoints stay ready
	useAll()
	clear(f.endpoints)
	f.abandon() // the node is back, and its pods have left their services
	useAll()

	f.abandon("n1")
	if _, err := forwarded.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("the forwarded connection was not reset: %v", err)
	}
	<-socketOpen.Done()
	if _, err := stream.Recv(); err == nil || ctx.Err() != nil {
		t.Errorf("the WebSocket or the gRPC stream stayed open: %v", err)
	}
}

func TestOnlySafeRequestsToALostPodAreRepeated(t *testing.T) {
	for method, want := range map[string]int{http.MethodGet: http.StatusNoContent, http.MethodPost: http.StatusBadGateway} {
		replacement, err := net.Listen("tcp", "127.0.0.2:0")
		must(t, err)
		defer replacement.Close()
		go http.Serve(replacement, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
		received := make(chan struct{})
		silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			close(received)
			<-r.Context().Done()
		}))
		defer silent.Close()
		w := newWorld(t)
		w.service("web", map[string]string{"old": silent.Listener.Addr().String()})
		w.ingress("shop", simple("", object.IngressPath{Path: "/", Service: "web", Retries: 1}))
		w.apply()
		go func() {
			<-received
			w.service("web", map[string]string{"new": replacement.Addr().String()})
			w.abandon("n1")
		}()
		w.get("shop.example", "/", func(r *http.Request) { r.Method = method }).want(t, want, "")
	}
}

// The packets of the open connection are dropped, while new connections work.
func TestStalledHTTP2ConnectionIsReplaced(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a timeout of the kernel")
	}
	t.Parallel()
	for _, protocol := range []string{"h2c", "https"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			accepted := make(chan net.Conn, 100)
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Write([]byte(r.Proto)) }))
			server.Config.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
				if secure, ok := c.(*tls.Conn); ok {
					c = secure.NetConn()
				}
				accepted <- c
				return ctx
			}
			if protocol == "https" {
				server.EnableHTTP2 = true
				server.StartTLS()
			} else {
				server.Config.Protocols = new(http.Protocols)
				server.Config.Protocols.SetUnencryptedHTTP2(true)
				server.Start()
			}
			defer server.Close()
			w := newWorld(t)
			w.service("web", map[string]string{"web": server.Listener.Addr().String()})
			w.ingress("shop", simple("", object.IngressPath{Path: "/", Service: "web", Protocol: protocol}))
			w.apply()
			w.get("shop.example", "/").want(t, http.StatusOK, "HTTP/2.0")

			stalled := (<-accepted).(*net.TCPConn)
			defer stalled.Close()
			raw, err := stalled.SyscallConn()
			must(t, err)
			raw.Control(func(fd uintptr) {
				dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}}
				err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
			})
			if errors.Is(err, unix.EPERM) {
				t.Skip("socket filters need root")
			}
			must(t, err)
			w.get("shop.example", "/") // finds the stall
			w.get("shop.example", "/").want(t, http.StatusOK, "HTTP/2.0")
		})
	}
}

// Reading a FIFO blocks like reading from a hung disk.
func TestViewsDoNotWaitForStoredCertificates(t *testing.T) {
	t.Parallel()
	dir, account := t.TempDir(), object.ACME{Directory: "https://127.0.0.1/directory"}
	file := acmeDir(dir).site(account, "new.example") + ".crt"
	must(t, os.MkdirAll(filepath.Dir(file), 0o700))
	must(t, unix.Mkfifo(file, 0o600))
	w := newWorld(t, func(c *Config) { c.Dir, c.NoOrders = dir, true })
	defer os.WriteFile(file, nil, 0o600)
	spec := simple("new.example", to("/", "web"))
	spec.TLS = &object.IngressTLS{ACME: &account}
	w.ingress("new", spec)
	w.apply()
	w.service("web", map[string]string{"web": pod(t, "web")})
	w.ingress("shop", simple("shop.example", to("/", "web")))
	w.apply()
	w.get("shop.example", challengePath+"token").want(t, http.StatusOK, "web")
}
