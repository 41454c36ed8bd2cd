package dns

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"
)

// alias is an additional name of a service, in lower case, in the namespace of that service.
type alias struct{ namespace, name string }

// aliasesOf returns the services by their aliases. The masters refuse
// duplicates; if there is one nevertheless, the older service keeps it.
func aliasesOf(services []*service) map[alias]*service {
	out := map[alias]*service{}
	for _, s := range services {
		for _, name := range s.aliases {
			key := alias{s.object.Namespace, name}
			if other := out[key]; other == nil || s.object.Created < other.object.Created {
				out[key] = s
			}
		}
	}
	for _, s := range services { // one in transition keeps those that no other has taken
		for _, x := range s.object.Status.Versions {
			for _, name := range x.Aliases {
				key := alias{s.object.Namespace, name}
				out[key] = cmp.Or(out[key], s)
			}
		}
	}
	return out
}

// lookupAlias answers for an alias; ok is false if the name is none for this client. namespace is that of
// the pod that asks, or empty for another client.
//
// Resolvers ask for an alias in two forms. They append the first search domain to a name with fewer than
// three dots. They ask for a longer one as it is, and musl then never tries the search domains. Only the
// client's address shows which namespace that second form means. A pod on the node's network has no address
// of its own, so it can use only the first.
func (z *zone) lookupAlias(owner string, qtype uint16, namespace string) (r reply, ok bool) {
	if len(z.aliases) == 0 {
		return reply{}, false
	}
	name := strings.ToLower(owner)
	key := alias{namespace, strings.TrimSuffix(name, ".")}
	if rest, searched := strings.CutSuffix(name, ".svc."+clusterDomain); searched {
		dot := strings.LastIndexByte(rest, '.')
		if dot < 0 || namespace != "" && namespace != rest[dot+1:] {
			return reply{}, false
		}
		key = alias{rest[dot+1:], rest[:dot]}
	}
	s := z.aliases[key]
	switch {
	case s == nil || z.hasHost(key):
		return reply{}, false
	case s.idle():
		r = z.unknown(clusterDomain)
	default:
		r = z.serviceName(s, owner, qtype)
	}
	r.source, r.authoritative = fromCluster, r.rcode != dns.RcodeServerFailure
	return r, true
}

// hasHost reports whether a service or one of its pods has a name, which then takes precedence over an alias.
func (z *zone) hasHost(a alias) bool {
	pod, name, dotted := strings.Cut(a.name, ".")
	if !dotted {
		return z.service(a.namespace, a.name) != nil
	}
	s := z.service(a.namespace, name)
	if s == nil {
		return false
	}
	_, ok := s.pod(pod)
	return ok
}

// Clients has the namespaces of the node's pods by their addresses. The zero value is empty, and its
// methods can be called concurrently.
type Clients struct {
	mu   sync.RWMutex
	pods map[netip.Addr]client
}

type client struct{ id, namespace string }

// Add records the address of a pod. It must be called before the pod's first process starts.
func (c *Clients) Add(id, namespace string, address netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pods == nil {
		c.pods = map[netip.Addr]client{}
	}
	c.pods[address] = client{id, namespace}
}

// Namespaces returns the namespace of each pod by its address.
func (c *Clients) Namespaces() map[netip.Addr]string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := make(map[netip.Addr]string, len(c.pods))
	for address, pod := range c.pods {
		out[address] = pod.namespace
	}
	return out
}

// Remove forgets a pod.
func (c *Clients) Remove(id string) { c.forget(func(x string) bool { return x == id }) }

// Retain forgets the pods that are not listed.
func (c *Clients) Retain(ids []string) {
	c.forget(func(x string) bool { return !slices.Contains(ids, x) })
}

func (c *Clients) forget(match func(id string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.pods, func(_ netip.Addr, x client) bool { return match(x.id) })
}

// namespaceOf returns the namespace of the pod with an address, or "". c may be nil.
func (c *Clients) namespaceOf(from netip.Addr) string {
	if c == nil {
		return ""
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.pods[from].namespace
}

// addressOf returns the IP address of a client, or the zero value.
func addressOf(from net.Addr) netip.Addr {
	if a, ok := from.(interface{ AddrPort() netip.AddrPort }); ok {
		return a.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
