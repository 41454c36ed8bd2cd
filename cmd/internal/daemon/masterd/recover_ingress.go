package masterd

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// ServingNodes returns the ingress nodes of the saved state that still pass their health check on port 80. A cluster
// that guards its ports shows no other sign of life to a new machine.
func (s *Saved) ServingNodes(ctx context.Context) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var requests sync.WaitGroup
	var recording sync.Mutex
	for n := range state.All[*object.Node](s.State, object.KindNode) {
		host, _, err := net.SplitHostPort(n.Status.Address)
		ports := strings.Split(n.Status.Attributes[object.HTTPPortsAttribute], ",")
		if err != nil || !n.ServesIngress() || !slices.Contains(ports, "80") {
			continue
		}
		requests.Go(func() {
			if passesHealthCheck(ctx, host) {
				recording.Lock()
				defer recording.Unlock()
				names = append(names, n.Name+" at "+host)
			}
		})
	}
	requests.Wait()
	slices.Sort(names)
	return names
}

// passesHealthCheck compares the whole answer, because the provider may have given the address to another web server.
func passesHealthCheck(ctx context.Context, host string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, "80")+"/.well-known/berth/health", nil)
	if err != nil {
		return false
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 16))
	return response.StatusCode == http.StatusOK && response.Header.Get("Cache-Control") == "no-store" && string(body) == "ok\n"
}
