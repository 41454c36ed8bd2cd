package dns

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

// zone has all names of the cluster at one index. It is never modified after it was published; the
// next one shares the unchanged parts.
type zone struct {
	index    uint64
	viewed   bool       // the masters have sent the network: names that are missing here do not exist
	services []*service // sorted by namespace and name
	aliases  map[alias]*service
	renamed  map[alias]*service // by the other names of services in transition
	reverse  reverse
	ranges   []netip.Prefix // address ranges that belong to the cluster
	masters  []netip.Addr
	nodes    []*object.Node
}

// service has the answers for one service.
type service struct {
	object    *object.Service
	endpoints *object.Endpoints   // nil if there are none yet
	host      string              // its full name with the final dot
	aliases   []string            // in lower case
	address   netip.Addr          // virtual address, or that of an external service with an address; may be the zero Addr
	outside   string              // name that an external service stands for, with the final dot
	pods      []pod               // all, sorted by name
	serving   []*pod              // the ready ones with a weight above 0
	own       map[netip.Addr]bool // see ownPods
}

type pod struct {
	name     string
	address  netip.Addr
	ready    bool
	allPorts bool
	share    string
	weight   uint16         // for SRV records
	ports    map[string]int // by the service port's name
}

func (s *service) podHost(p *pod) string { return p.name + "." + s.host }

// pod returns a pod of the service by name.
func (s *service) pod(name string) (*pod, bool) {
	i, ok := slices.BinarySearchFunc(s.pods, name, func(p pod, name string) int { return cmp.Compare(p.name, name) })
	if !ok {
		return nil, false
	}
	return &s.pods[i], true
}

// emptyZone returns the zone before the first view, in which it is not known which names exist.
func emptyZone() *zone { return &zone{} }

// next returns the zone of a view. Services whose objects are unchanged are taken over, so that
// small changes are cheap. notes has a message for each invalid field in new objects, which is
// omitted from the answers.
func (z *zone) next(v *object.NetworkView) (next *zone, notes []string) {
	n := &zone{index: v.Index, viewed: v.Network != nil, services: make([]*service, 0, len(v.Services)), reverse: z.reverse, nodes: v.Nodes}
	if v.Network != nil {
		for _, text := range []string{v.Network.Spec.Pods, v.Network.Spec.Services} {
			if p, err := netip.ParsePrefix(text); err == nil {
				n.ranges = append(n.ranges, p.Masked())
			}
		}
	}
	for _, m := range v.Masters {
		n.masters = append(n.masters, m.Addr())
	}
	n.masters = slices.Compact(n.masters) // they are sorted
	// All three lists are sorted by namespace and name.
	edit, old, endpoints := reverseEdit{r: &n.reverse}, z.services, v.Endpoints
	for _, svc := range v.Services {
		if len(old) > 0 && len(endpoints) > 0 && old[0].object == svc && old[0].endpoints == endpoints[0] {
			n.services = append(n.services, old[0]) // the usual case: nothing has changed
			old, endpoints = old[1:], endpoints[1:]
			continue
		}
		for len(old) > 0 && compare(&old[0].object.Meta, svc.Namespace, svc.Name) < 0 {
			edit.remove(old[0])
			old = old[1:]
		}
		for len(endpoints) > 0 && compare(&endpoints[0].Meta, svc.Namespace, svc.Name) < 0 {
			endpoints = endpoints[1:]
		}
		var eps *object.Endpoints
		if len(endpoints) > 0 && compare(&endpoints[0].Meta, svc.Namespace, svc.Name) == 0 {
			eps, endpoints = endpoints[0], endpoints[1:]
		}
		if len(old) > 0 && compare(&old[0].object.Meta, svc.Namespace, svc.Name) == 0 {
			was := old[0]
			old = old[1:]
			if was.object == svc && was.endpoints == eps {
				n.services = append(n.services, was)
				continue
			}
			edit.remove(was)
		}
		s, bad := newService(svc, eps)
		notes = append(notes, bad...)
		n.services = append(n.services, s)
		edit.add(s)
	}
	for _, s := range old {
		edit.remove(s)
	}
	n.aliases, n.renamed = aliasesOf(n.services), map[alias]*service{}
	for _, s := range n.services {
		for _, x := range s.object.Status.Versions {
			n.renamed[alias{s.object.Namespace, x.Name}] = s
		}
	}
	return n, notes
}

// compare compares an object's namespace and name with the given ones.
func compare(m *object.Meta, namespace, name string) int {
	return cmp.Or(cmp.Compare(m.Namespace, namespace), cmp.Compare(m.Name, name))
}

// service returns a service, or nil.
func (z *zone) service(namespace, name string) *service {
	i, ok := slices.BinarySearchFunc(z.services, name, func(s *service, name string) int { return compare(&s.object.Meta, namespace, name) })
	if !ok {
		return z.renamed[alias{namespace, name}]
	}
	return z.services[i]
}

// hasNamespace reports whether a namespace has services.
func (z *zone) hasNamespace(name string) bool {
	_, ok := slices.BinarySearchFunc(z.services, name, func(s *service, name string) int { return cmp.Compare(s.object.Namespace, name) })
	return ok
}

func newService(svc *object.Service, eps *object.Endpoints) (s *service, notes []string) {
	s = &service{object: svc, endpoints: eps, host: svc.Host() + ".", aliases: svc.Spec.AliasNames()}
	read := func(pod, text string) netip.Addr {
		a, err := netip.ParseAddr(text)
		if err != nil {
			notes = append(notes, fmt.Sprintf("service %s/%s: the address %q of %s is invalid", svc.Namespace, svc.Name, text, cmp.Or(pod, "the service")))
		}
		return a.Unmap()
	}
	if svc.Spec.Type == "external" {
		// An address is also a valid domain name.
		if a, err := netip.ParseAddr(svc.Spec.ExternalName); err == nil {
			s.address = a.Unmap()
		} else if _, ok := dns.IsDomainName(svc.Spec.ExternalName); ok { // also checks the length
			s.outside = dns.Fqdn(svc.Spec.ExternalName)
		} else {
			notes = append(notes, fmt.Sprintf("service %s/%s: external_name %q is not a valid name", svc.Namespace, svc.Name, svc.Spec.ExternalName))
		}
		return s, notes
	}
	if svc.Spec.Virtual() && svc.Spec.Address != "" {
		s.address = read("", svc.Spec.Address)
	}
	if eps == nil {
		return s, notes
	}
	s.pods = make([]pod, 0, len(eps.Spec.Ready)+len(eps.Spec.NotReady))
	add := func(list []object.Endpoint, ready bool) {
		for _, e := range list {
			if a := read(e.Pod, e.Address); a.IsValid() {
				s.pods = append(s.pods, pod{name: cmp.Or(e.Hostname, e.Pod), address: a, ready: ready, allPorts: e.AllPorts, share: e.Share, ports: e.Ports})
			}
		}
	}
	add(eps.Spec.Ready, true)
	add(eps.Spec.NotReady, false)
	slices.SortStableFunc(s.pods, func(a, b pod) int { return cmp.Compare(a.name, b.name) }) // a ready pod wins a shared host name
	s.weigh()
	s.own = ownPods(svc, s.pods)
	return s, notes
}

// weigh sets which pods answer for the service, and their weights. Without shares all ready pods
// have the same weight; otherwise the pods of a share divide its weight, as connections to a
// virtual address are divided.
func (s *service) weigh() {
	s.serving = make([]*pod, 0, len(s.endpoints.Spec.Ready))
	shares := s.object.Spec.SharesIn(s.endpoints)
	if len(shares) == 0 {
		for i := range s.pods {
			if p := &s.pods[i]; p.ready {
				p.weight = 1
				s.serving = append(s.serving, p)
			}
		}
		return
	}
	weight, count, sum := map[string]int{}, map[string]int{}, 0
	for i := range s.pods {
		if p := &s.pods[i]; p.ready {
			count[p.share]++
		}
	}
	for _, share := range shares {
		if count[share.Name] > 0 { // the other shares get the part of one without pods
			weight[share.Name] = share.Weight
			sum += share.Weight
		}
	}
	for i := range s.pods {
		if p := &s.pods[i]; p.ready && weight[p.share] > 0 {
			p.weight = uint16(max(1, 65535*weight[p.share]/sum/count[p.share]))
			s.serving = append(s.serving, p)
		}
	}
}
