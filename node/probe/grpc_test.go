package probe

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/berthdev/berth/cluster/object"
)

func TestGRPC(t *testing.T) {
	serve := func(h *health.Server) object.PortRef {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer()
		if h != nil {
			healthpb.RegisterHealthServer(s, h)
		}
		go s.Serve(l)
		t.Cleanup(s.Stop)
		_, port, _ := net.SplitHostPort(l.Addr().String())
		return object.PortRef(port)
	}
	h := health.NewServer()
	h.SetServingStatus("cart", healthpb.HealthCheckResponse_NOT_SERVING)
	port := serve(h)
	for probe, want := range map[object.GRPCProbe]string{
		{Port: port}:                   "",
		{Port: port, Service: "cart"}:  "answered NOT_SERVING",
		{Port: port, Service: "other"}: `does not know the service "other"`,
		{Port: serve(nil)}:             "does not implement grpc.health.v1.Health",
	} {
		err := Try(t.Context(), "127.0.0.1", &object.Probe{GRPC: &probe}, nil)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", probe, err, want)
		}
	}
}
