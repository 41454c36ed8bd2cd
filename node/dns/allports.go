package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

// A service with all_ports stands for a whole host, so its names behave like those of a container under Docker.

// lookupBare answers for the name of such a service without any domain, for a pod in its namespace. Programs with their
// own resolver, such as nginx, do not use search domains.
func (z *zone) lookupBare(owner string, qtype uint16, namespace string) (r reply, ok bool) {
	s := z.service(namespace, strings.ToLower(strings.TrimSuffix(owner, ".")))
	if s == nil || !s.object.ForwardsAllPorts() || qtype != dns.TypeA && qtype != dns.TypeAAAA { // it may also be a top-level domain
		return reply{}, false
	}
	r = z.serviceName(s, owner, qtype)
	r.source, r.authoritative = fromCluster, true
	return r, true
}

// ownPods returns the addresses of the pods for which the names of a service resolve to themselves, so that they can
// listen on those names. A pod needs the virtual address instead if that translates one of its ports.
func ownPods(svc *object.Service, pods []pod) map[netip.Addr]bool {
	if !svc.ForwardsAllPorts() {
		return nil
	}
	own := map[netip.Addr]bool{}
	for _, p := range pods {
		own[p.address] = p.allPorts && !slices.ContainsFunc(svc.Spec.Ports, func(x object.ServicePort) bool {
			return x.Target != "" && p.ports[x.Name] != x.Port
		})
	}
	return own
}
