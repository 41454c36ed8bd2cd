package analysis

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
)

// Services connects to the services of the cluster. A master's machine need not have their names, nor routes to them.
type Services interface {
	// DialService opens a TCP connection to a ready pod behind a port of a service. ctx limits only the opening.
	// Its errors are shown to people who may not be allowed to read the service.
	DialService(ctx context.Context, service object.Ref, port int) (net.Conn, error)
}

func (s *Sources) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address) // the transport has joined them
	service, ok := object.ServiceOfHost(host)
	number, err := strconv.Atoi(port)
	if !ok || err != nil || s.services == nil {
		return dialer.DialContext(ctx, network, address)
	}
	ctx, cancel := context.WithTimeout(ctx, dialer.Timeout)
	defer cancel()
	return s.services.DialService(ctx, service, number)
}

// proxy returns the proxy of the environment for all hosts but services.
func (s *Sources) proxy(q *http.Request) (*url.URL, error) {
	if _, ok := object.ServiceOfHost(q.URL.Hostname()); ok && s.services != nil {
		return nil, nil
	}
	return http.ProxyFromEnvironment(q)
}
