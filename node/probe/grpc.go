package probe

import (
	"context"
	"fmt"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/berthdev/berth/cluster/object"
)

// tryGRPC calls the health service over a new connection, without a proxy or a name server.
func tryGRPC(ctx context.Context, address string, g *object.GRPCProbe) error {
	target := net.JoinHostPort(address, string(g.Port))
	conn, err := grpc.NewClient("passthrough:///"+target,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(), grpc.WithUserAgent("berth-probe"))
	if err != nil {
		return err
	}
	defer conn.Close()
	answer, err := health.NewHealthClient(conn).Check(ctx, &health.HealthCheckRequest{Service: g.Service})
	switch {
	case status.Code(err) == codes.Unimplemented:
		return fmt.Errorf("the gRPC server at %s does not implement grpc.health.v1.Health", target)
	case status.Code(err) == codes.NotFound:
		return fmt.Errorf("the gRPC server at %s does not know the service %q", target, g.Service)
	case err != nil:
		return fmt.Errorf("gRPC health check at %s: %.256s", target, status.Convert(err).Message())
	case answer.GetStatus() != health.HealthCheckResponse_SERVING:
		return fmt.Errorf("gRPC health check at %s answered %s", target, answer.GetStatus())
	}
	return nil
}
