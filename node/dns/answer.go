package dns

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

const (
	clusterDomain = object.ClusterDomain + "."
	// mastersName is the name of the masters' APIs below the cluster's domain.
	mastersName = "masters"
	// serverName is the name server in the SOA record of the cluster's domain.
	serverName = "ns.dns." + clusterDomain

	// How long clients may cache an answer, and so miss a change. A service keeps its address for
	// life; pods come and go, and a missing name may exist soon.
	stableTTL = 5
	movingTTL = 1

	// maxAliases is the length limit for chains of external services.
	maxAliases = 8
)

// reply is the part of an answer that depends on the name.
type reply struct {
	rcode         int
	answer        []dns.RR
	ns            []dns.RR
	extra         []dns.RR
	alias         string // the answer continues with this name
	authoritative bool
	authenticated bool
	why           string // reason for a missing answer, for logs and users
	source        source
	own           map[netip.Addr]bool // clients that get their own address instead
}

func failure(s source, why string) reply {
	return reply{rcode: dns.RcodeServerFailure, why: why, source: s}
}

// lookup answers from the zone; ok is false if the name is not the cluster's and has to be
// forwarded. owner is the name as the client wrote it.
func (z *zone) lookup(owner string, qtype uint16, self []netip.Addr) (r reply, ok bool) {
	name := strings.ToLower(owner)
	if name == clusterDomain || strings.HasSuffix(name, "."+clusterDomain) {
		r = z.clusterName(owner, strings.TrimSuffix(strings.TrimSuffix(name, clusterDomain), "."), qtype, self)
		r.source = fromCluster
	} else if r, ok = z.reverseName(owner, name, qtype); ok {
		r.source = fromReverse
	} else {
		return reply{}, false
	}
	r.authoritative = r.rcode != dns.RcodeServerFailure
	return r, true
}

// clusterName answers for a name below the cluster's domain; rest is the part before the domain.
func (z *zone) clusterName(owner, rest string, qtype uint16, self []netip.Addr) reply {
	switch rest {
	case "":
		return z.apex(owner, qtype)
	case "dns", "svc":
		return z.nothing(clusterDomain)
	case "ns.dns":
		return z.addresses(owner, qtype, stableTTL, self...)
	case mastersName:
		if len(z.masters) == 0 {
			return failure(fromCluster, "this node does not know the masters' addresses yet")
		}
		return z.addresses(owner, qtype, movingTTL, shuffled(z.masters)...)
	case ingressNodesName:
		if addresses := ingressAddresses(z.nodes); len(addresses) > 0 {
			return z.addresses(owner, qtype, movingTTL, addresses...)
		}
	}
	// No name of ours has escaped characters, as in `a\.b`.
	labels := strings.Split(rest, ".")
	n := len(labels)
	if labels[n-1] == "pod" && n == 3 {
		return z.podAddressName(labels[0], owner, qtype)
	}
	if labels[n-1] != "svc" || strings.Contains(rest, `\`) {
		return z.unknown(clusterDomain)
	}
	if n == 2 {
		if z.hasNamespace(labels[0]) {
			return z.nothing(clusterDomain)
		}
		return z.unknown(clusterDomain)
	}
	s := z.service(labels[n-2], labels[n-3])
	switch {
	case s == nil:
	case s.idle() && (n == 3 || strings.HasPrefix(labels[n-4], "_")):
	case n == 3:
		return z.serviceName(s, owner, qtype)
	case n == 4 && strings.HasPrefix(labels[0], "_"):
		if s.hasProtocol(labels[0][1:]) {
			return z.nothing(clusterDomain)
		}
	case n == 4:
		if p, ok := s.pod(labels[0]); ok {
			return z.addresses(owner, qtype, movingTTL, p.address)
		}
	case n == 5 && strings.HasPrefix(labels[0], "_") && strings.HasPrefix(labels[1], "_"):
		if p, ok := s.port(labels[0][1:], labels[1][1:]); ok {
			return z.portName(s, p, owner, qtype)
		}
	}
	return z.unknown(clusterDomain)
}

// podAddressName answers for A-B-C-D.NAMESPACE.pod with that address, if it is one of the cluster's.
func (z *zone) podAddressName(label, owner string, qtype uint16) reply {
	address, err := netip.ParseAddr(strings.ReplaceAll(label, "-", "."))
	if err != nil || !slices.ContainsFunc(z.ranges, func(r netip.Prefix) bool { return r.Contains(address) }) {
		return z.unknown(clusterDomain)
	}
	return z.addresses(owner, qtype, stableTTL, address)
}

// idle reports whether the service's name exists only while pods are ready, and none is. The
// specification of Kubernetes requires that the name does not exist then, so that programs try the
// next search domain, or try again. The names of its pods exist.
func (s *service) idle() bool { return s.object.Spec.Type == "headless" && len(s.serving) == 0 }

// hasProtocol reports whether a port of the service has the protocol.
func (s *service) hasProtocol(protocol string) bool {
	for i := range s.object.Spec.Ports {
		if s.object.Spec.Ports[i].Protocol == protocol {
			return true
		}
	}
	return false
}

func (s *service) port(name, protocol string) (*object.ServicePort, bool) {
	for i := range s.object.Spec.Ports {
		if p := &s.object.Spec.Ports[i]; p.Name == name && p.Protocol == protocol {
			return p, true
		}
	}
	return nil, false
}

func (z *zone) apex(owner string, qtype uint16) reply {
	switch qtype {
	case dns.TypeSOA:
		return reply{answer: []dns.RR{z.soa(owner)}}
	case dns.TypeNS:
		return reply{answer: []dns.RR{&dns.NS{Hdr: header(owner, dns.TypeNS, stableTTL), Ns: serverName}}}
	case dns.TypeANY:
		return reply{answer: []dns.RR{z.soa(owner), &dns.NS{Hdr: header(owner, dns.TypeNS, stableTTL), Ns: serverName}}}
	}
	return z.nothing(clusterDomain)
}

func (z *zone) serviceName(s *service, owner string, qtype uint16) reply {
	if s.object.Spec.Type == "external" {
		return z.externalName(s, owner, qtype)
	}
	if qtype == dns.TypeSRV {
		return z.allPorts(s, owner)
	}
	if s.address.IsValid() {
		r := z.addresses(owner, qtype, stableTTL, s.address)
		r.own = s.own
		return r
	}
	all := make([]netip.Addr, len(s.serving))
	for i, p := range s.serving {
		all[i] = p.address
	}
	return z.addresses(owner, qtype, movingTTL, shuffled(all)...)
}

// allPorts answers an SRV query for a service's own name, by which the members of a headless service find each other.
func (z *zone) allPorts(s *service, owner string) reply {
	var all reply
	for i := range s.object.Spec.Ports {
		r := z.portName(s, &s.object.Spec.Ports[i], owner, dns.TypeSRV)
		all.answer = append(all.answer, r.answer...)
		all.extra = append(all.extra, r.extra...)
	}
	if len(all.answer) == 0 {
		return z.nothing(clusterDomain)
	}
	return reply{answer: dns.Dedup(all.answer, nil), extra: dns.Dedup(all.extra, nil)}
}

// shuffled returns a shuffled copy of addresses, so that clients that use the first one, or the
// second if the first fails, are spread over all.
func shuffled(all []netip.Addr) []netip.Addr {
	all = slices.Clone(all)
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (z *zone) externalName(s *service, owner string, qtype uint16) reply {
	if s.address.IsValid() {
		return z.addresses(owner, qtype, stableTTL, s.address)
	}
	if s.outside == "" {
		return failure(fromCluster, "the external_name of the service is not a valid domain name")
	}
	r := reply{answer: []dns.RR{&dns.CNAME{Hdr: header(owner, dns.TypeCNAME, stableTTL), Target: s.outside}}}
	if qtype != dns.TypeCNAME && qtype != dns.TypeANY {
		r.alias = s.outside
	}
	return r
}

// portName answers with the address of a named port: that of the service, or of each of its pods.
func (z *zone) portName(s *service, p *object.ServicePort, owner string, qtype uint16) reply {
	if qtype != dns.TypeSRV && qtype != dns.TypeANY {
		return z.nothing(clusterDomain)
	}
	var r reply
	add := func(target string, a netip.Addr, port int, weight uint16, ttl uint32) {
		r.answer = append(r.answer, &dns.SRV{Hdr: header(owner, dns.TypeSRV, ttl), Weight: weight, Port: uint16(port), Target: target})
		if a.IsValid() {
			r.extra = append(r.extra, addressRecord(target, a, ttl))
		}
	}
	switch {
	case s.address.IsValid():
		add(s.host, s.address, p.Port, 1, stableTTL)
	case s.outside != "":
		add(s.outside, netip.Addr{}, p.Port, 1, stableTTL)
	default:
		for _, i := range rand.Perm(len(s.serving)) {
			pod := s.serving[i]
			if port := pod.ports[p.Name]; port > 0 { // otherwise the pod does not listen there
				add(s.podHost(pod), pod.address, port, pod.weight, movingTTL)
			}
		}
	}
	if len(r.answer) == 0 {
		return z.nothing(clusterDomain)
	}
	return r
}

// reverseName answers for the reverse names of the cluster's addresses.
func (z *zone) reverseName(owner, name string, qtype uint16) (r reply, ok bool) {
	at, ok := parseArpa(name)
	if !ok {
		return reply{}, false
	}
	apex, own := z.owns(at.prefix)
	if at.prefix.Bits() < 32 {
		if own {
			return z.nothing(apex), true // it may have names below it
		}
		return reply{}, false
	}
	hosts := z.reverse.hosts(at.prefix.Addr())
	if !own {
		apex = name
	}
	switch {
	case len(hosts) == 0 && !own:
		return reply{}, false
	case len(hosts) == 0 || at.below:
		return z.unknown(apex), true
	case qtype != dns.TypePTR && qtype != dns.TypeANY:
		return z.nothing(apex), true
	}
	for _, h := range hosts {
		r.answer = append(r.answer, &dns.PTR{Hdr: header(owner, dns.TypePTR, movingTTL), Ptr: h})
	}
	return r, true
}

// addresses answers with the addresses of the requested type.
func (z *zone) addresses(owner string, qtype uint16, ttl uint32, all ...netip.Addr) reply {
	var r reply
	for _, a := range all {
		if qtype == dns.TypeANY || qtype == dns.TypeA && a.Is4() || qtype == dns.TypeAAAA && a.Is6() {
			r.answer = append(r.answer, addressRecord(owner, a, ttl))
		}
	}
	if len(r.answer) == 0 {
		return z.nothing(clusterDomain)
	}
	return r
}

func addressRecord(owner string, a netip.Addr, ttl uint32) dns.RR {
	if a.Is4() {
		return &dns.A{Hdr: header(owner, dns.TypeA, ttl), A: a.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(owner, dns.TypeAAAA, ttl), AAAA: a.AsSlice()}
}

// nothing answers that the name exists but has no such record.
func (z *zone) nothing(apex string) reply { return reply{ns: []dns.RR{z.soa(apex)}} }

// unknown answers that the name does not exist, or fails if the masters have not sent the cluster's
// names yet.
func (z *zone) unknown(apex string) reply {
	if !z.viewed {
		return failure(fromCluster, "this node does not know the cluster's names yet")
	}
	return reply{rcode: dns.RcodeNameError, ns: []dns.RR{z.soa(apex)}}
}

// soa returns the SOA record, which also determines how long negative answers are cached.
func (z *zone) soa(owner string) dns.RR {
	return &dns.SOA{
		Hdr: header(owner, dns.TypeSOA, movingTTL), Ns: serverName, Mbox: "hostmaster." + clusterDomain,
		Serial: uint32(z.index), Refresh: 3600, Retry: 600, Expire: 86400, Minttl: movingTTL,
	}
}

func header(owner string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: owner, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}
