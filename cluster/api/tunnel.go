package api

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/internal/tunnel"
	"github.com/berthdev/berth/cluster/object"
)

// tunnelPath is where a node offers a tunnel to a master.
const tunnelPath = "/v1/nodes/{name}/tunnel"

// directTime limits the test of a node's own port. It is shorter than the timeout of dialer, so that a request which
// fails on that port finds the tunnel.
const directTime = 2 * time.Second

// getTunnel accepts the tunnel of a node, or answers with status 204 if this master reaches the node without one.
func (s *Server) getTunnel(w http.ResponseWriter, r *http.Request) error {
	node := identityOf(r.Context()).Name
	if name := r.PathValue("name"); name != node {
		return object.Errorf(object.CodeForbidden, object.Ref{Kind: object.KindNode, Name: name}, "node %s may open a tunnel only for itself", node)
	}
	if r.Header.Get("Upgrade") != tunnel.Protocol {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "a tunnel needs the header Upgrade: %s", tunnel.Protocol)
	}
	address, err := agentOf(s.Cluster.Snapshot(), node)
	if err != nil {
		return err
	}
	if s.reachesDirectly(r.Context(), node, address) {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	ctx, stop := s.untilClosing(r.Context())
	defer stop()
	conn, _, err := http.NewResponseController(w).Hijack() // the node sends nothing before the answer
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+tunnel.Protocol+"\r\n\r\n"); err == nil {
		s.transports.tunnels.Hold(ctx, node, conn)
	}
	return nil
}

// reachesDirectly reports whether a node answers at an address. A private one may belong to another machine here.
func (s *Server) reachesDirectly(ctx context.Context, node, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, directTime)
	defer cancel()
	t := s.newTransport(s.Identity.ClientTLS(string(object.RoleNode), node))
	raw, err := t.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer raw.Close()
	return tls.Client(raw, t.TLSClientConfig).HandshakeContext(ctx) == nil
}

// useTunnels makes the transport for a node prefer its tunnel.
func (s *Server) useTunnels(t *http.Transport, node string) {
	direct := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if c, ok := s.transports.tunnels.Dial(node); ok {
			return c, nil
		}
		c, err := direct(ctx, network, address)
		if err != nil {
			if c, ok := s.transports.tunnels.Dial(node); ok {
				return c, nil
			}
		}
		return c, err
	}
}

// errAgentSilent returns the error for a request that has not reached the agent of a node.
func errAgentSilent(node, address string, cause error) error {
	e := object.Errorf(object.CodeUnavailable, object.Ref{Kind: object.KindNode, Name: node}, "the agent at %s does not answer: %w", address, cause)
	e.Hint = "Check that the agent is running. Either this master must reach that address, or the node must reach this master's advertised address."
	return e
}
