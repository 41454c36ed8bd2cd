package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// DialService opens a TCP connection to a ready pod behind a port of a service. It goes through the agent of the pod's
// node, as a port forwarding does, so this master needs no route to the pods. Errors name neither pods nor nodes.
func (s *Server) DialService(ctx context.Context, ref object.Ref, port int) (net.Conn, error) {
	v := s.Cluster.Snapshot()
	service, ok := state.Find[*object.Service](v, ref)
	if !ok {
		return nil, errors.New("the service does not exist")
	}
	i := slices.IndexFunc(service.Spec.Ports, func(p object.ServicePort) bool { return p.Port == port && p.Protocol == "tcp" })
	if i < 0 && !service.ForwardsAllPorts() {
		return nil, fmt.Errorf("the service has no TCP port %d", port)
	}
	ref.Kind = object.KindEndpoints
	endpoints, ok := state.Find[*object.Endpoints](v, ref)
	if !ok || len(endpoints.Spec.Ready) == 0 {
		return nil, errors.New("the service has no ready pod")
	}
	const tries = 3
	ready := endpoints.Spec.Ready
	for _, j := range rand.Perm(len(ready))[:min(tries, len(ready))] { // a silent node must not take up every attempt
		target := port
		if i >= 0 {
			target = ready[j].Ports[service.Spec.Ports[i].Name]
		} else if !ready[j].AllPorts {
			continue
		}
		conn, err := s.dialPod(ctx, v, ref.Namespace, ready[j], target)
		if err == nil {
			return conn, nil
		}
		s.Log.Debug("cannot connect to a pod of a service", "service", service.Ref().String(), "pod", ready[j].Pod, "error", err)
	}
	return nil, errors.New("no pod of the service accepts the connection")
}

func (s *Server) dialPod(ctx context.Context, v *state.Snapshot, namespace string, pod object.Endpoint, port int) (net.Conn, error) {
	address, err := agentOf(v, pod.Node)
	if err != nil {
		return nil, err
	}
	var conn net.Conn
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { conn = got.Conn }})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("https://%s/v1/forward/%s/%s?port=%d", address, namespace, pod.Pod, port), nil)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {object.ForwardProtocol}}
	resp, err := s.transport(object.RoleNode, pod.Node).RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		resp.Body.Close()
		return nil, fmt.Errorf("the agent answered %s", resp.Status)
	}
	return upgradedConn{conn, resp.Body}, nil
}

// upgradedConn is a connection after an HTTP upgrade. The body of the response has what was read ahead.
type upgradedConn struct {
	net.Conn
	body io.Reader
}

func (c upgradedConn) Read(b []byte) (int, error) { return c.body.Read(b) }
