package proxy

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// builder builds the rules of services and caches those of unchanged ones. Its results depend only
// on the last arguments.
type builder struct {
	layout   layout
	memo     []remembered // in the order of the services
	problems []string
}

type remembered struct {
	svc  *object.Service
	eps  *object.Endpoints
	part *part
}

// change is a service whose rules have changed; before or after is nil if it was added or removed.
type change struct{ before, after *part }

// build returns the rules for the services, and the services whose rules have changed since the
// last call. Both lists must be sorted by Ref.
func (b *builder) build(l layout, services []*object.Service, endpoints []*object.Endpoints) (ruleSet, []change) {
	old := b.memo
	rebuild := l != b.layout
	b.layout, b.memo, b.problems = l, make([]remembered, 0, len(services)), nil
	var changes []change
	for _, svc := range services {
		for len(old) > 0 && byName(&old[0].svc.Meta, &svc.Meta) < 0 {
			changes = append(changes, change{before: old[0].part})
			old = old[1:]
		}
		for len(endpoints) > 0 && byName(&endpoints[0].Meta, &svc.Meta) < 0 {
			endpoints = endpoints[1:]
		}
		now := remembered{svc: svc}
		if len(endpoints) > 0 && byName(&endpoints[0].Meta, &svc.Meta) == 0 {
			now.eps = endpoints[0]
		}
		var before *part
		if len(old) > 0 && byName(&old[0].svc.Meta, &svc.Meta) == 0 {
			before = old[0].part
			if !rebuild && old[0].svc == svc && old[0].eps == now.eps {
				now.part = before
			}
			old = old[1:]
		}
		if now.part == nil {
			now.part = l.part(svc, now.eps)
			changes = append(changes, change{before, now.part})
		}
		b.memo = append(b.memo, now)
	}
	for _, o := range old {
		changes = append(changes, change{before: o.part})
	}
	return b.assemble(), changes
}

func byName(a, b *object.Meta) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// assemble merges the parts.
func (b *builder) assemble() ruleSet {
	l, out := b.layout, newRuleSet()
	nat, filter := make(map[string][]string, len(b.memo)*5/4+16), out["filter"]
	out["nat"] = nat
	for _, c := range []string{chainServices, chainPorts, chainSelf} {
		nat[c] = nil
	}
	n := len(b.memo)
	virtual, local := make([]entry, 0, n), make([]netip.Addr, 0, n)
	var ports, closed []entry
	var outside []netip.Addr
	for _, m := range b.memo {
		for c, rules := range m.part.chains {
			nat[c] = rules
		}
		virtual = append(virtual, m.part.virtual...)
		ports = append(ports, m.part.ports...)
		closed = append(closed, m.part.closed...)
		local = append(local, m.part.local...)
		if a := m.part.addr; a.IsValid() && !l.services.Contains(a) {
			outside = append(outside, a)
		}
		b.problems = append(b.problems, m.part.problems...)
	}
	b.addressTree(nat, b.dropDuplicates(virtual))
	b.portTree(nat, b.dropDuplicates(ports))
	if len(nat[chainPorts]) > 0 {
		// Not at 127.0.0.1: ports bound there belong to the machine, and packets with that address
		// must not leave it.
		nat[chainServices] = append(nat[chainServices], "! -d 127.0.0.0/8 -m addrtype --dst-type LOCAL -j "+chainPorts)
	}
	slices.SortFunc(local, netip.Addr.Compare)
	for _, a := range slices.Compact(local) {
		nat[chainSelf] = append(nat[chainSelf], fmt.Sprintf("-s %[1]s/32 -d %[1]s/32 -j MASQUERADE", a))
	}
	nat[chainMasq] = l.masquerades()
	filter[chainReject] = l.rejects(outside)
	filter[chainPass], filter[chainClosed] = l.passes(), nil
	for _, e := range b.dropDuplicates(closed) {
		filter[chainClosed] = append(filter[chainClosed], e.rule)
	}
	return out
}

// dropDuplicates sorts entries and drops those whose address or port an earlier service has.
func (b *builder) dropDuplicates(entries []entry) []entry {
	place := func(x, y entry) int {
		if x.addr == y.addr && (x.port == 0 || y.port == 0) {
			return cmp.Compare(y.port, x.port) // the rule for all other ports comes last
		}
		return cmp.Or(x.addr.Compare(y.addr), cmp.Compare(x.protocol, y.protocol), cmp.Compare(x.port, y.port))
	}
	slices.SortStableFunc(entries, place) // services are sorted, so the first one keeps its place
	kept := entries[:0]
	for _, e := range entries {
		if n := len(kept); n > 0 && place(kept[n-1], e) == 0 {
			what := fmt.Sprintf("node port %d", e.port)
			if e.addr.IsValid() {
				what = fmt.Sprintf("port %d at %s", e.port, e.addr)
			}
			b.problems = append(b.problems, fmt.Sprintf("service %s/%s: %s (%s) belongs to service %s/%s already, which keeps it; give one of them another",
				e.service.Namespace, e.service.Name, what, e.protocol, kept[n-1].service.Namespace, kept[n-1].service.Name))
			continue
		}
		kept = append(kept, e)
	}
	return kept
}

// addressTree adds the sorted entries below chainServices.
func (b *builder) addressTree(nat map[string][]string, entries []entry) {
	type bucket struct {
		prefix netip.Prefix
		chain  string
	}
	levels := b.layout.addressLevels()
	open := make([]bucket, len(levels))
	for _, e := range entries {
		parent := chainServices
		for i, bits := range levels {
			if p, _ := e.addr.Prefix(bits); p != open[i].prefix {
				a := p.Addr().As4()
				open[i] = bucket{p, fmt.Sprintf("%s%08x-%d", prefixAddresses, binary.BigEndian.Uint32(a[:]), bits)}
				nat[parent] = append(nat[parent], "-d "+p.String()+" -j "+open[i].chain)
			}
			parent = open[i].chain
		}
		nat[parent] = append(nat[parent], e.rule)
	}
}

// portTree adds the sorted entries below chainPorts, in ranges of 32 ports.
func (b *builder) portTree(nat map[string][]string, entries []entry) {
	last := ""
	for _, e := range entries {
		first := e.port &^ (1<<bucketBits - 1)
		chain := fmt.Sprintf("%s%s-%d", prefixNodePorts, e.protocol, first)
		if chain != last {
			nat[chainPorts] = append(nat[chainPorts], fmt.Sprintf("-p %[1]s -m %[1]s --dport %[2]d:%[3]d -j %[4]s", e.protocol, first, first|(1<<bucketBits-1), chain))
			last = chain
		}
		nat[chain] = append(nat[chain], e.rule)
	}
}

// masquerades returns rules for connections whose answers would otherwise not pass this node, where
// they have to be translated back: a pod that reaches itself, and clients that are not pods
// (outside, or the node) and are sent to a pod of another node.
func (l layout) masquerades() []string {
	var out []string
	if l.own.IsValid() {
		out = append(out, fmt.Sprintf("-s %[1]s -d %[1]s -m conntrack --ctstate DNAT -j %[2]s", l.own, chainSelf), fmt.Sprintf("-d %s -j RETURN", l.own))
	} else {
		out = append(out, "-m conntrack --ctstate DNAT -j "+chainSelf)
	}
	if l.pods.IsValid() {
		// With the gateway's address, which firewalls accept if they accept pods.
		to := "MASQUERADE"
		if l.gateway.IsValid() {
			to = "SNAT --to-source " + l.gateway.String()
		}
		out = append(out, fmt.Sprintf("! -s %[1]s -d %[1]s -m conntrack --ctstate DNAT -j %[2]s", l.pods, to))
	}
	return out
}

// passes returns rules that accept connections from a node port to a pod of another node, even if
// the machine's own policy would drop them. Connections to and from this node's pods are handled by
// Masquerade.
func (l layout) passes() []string {
	if !l.own.IsValid() || !l.pods.IsValid() {
		return nil
	}
	return []string{
		fmt.Sprintf("-s %s -j RETURN", l.own),
		fmt.Sprintf("-d %s -j RETURN", l.own),
		fmt.Sprintf("-d %s -m conntrack --ctstate DNAT -j ACCEPT", l.pods),
		fmt.Sprintf("-s %s -m conntrack --ctstate DNAT -j ACCEPT", l.pods),
	}
}

// rejects returns rules for packets that still have a virtual address after the translation: there
// is no such service or port, or no pod is ready.
func (l layout) rejects(outside []netip.Addr) []string {
	var ranges []netip.Prefix
	if l.services.IsValid() {
		ranges = append(ranges, l.services)
	}
	for _, a := range outside {
		ranges = append(ranges, netip.PrefixFrom(a, 32))
	}
	slices.SortFunc(ranges, netip.Prefix.Compare)
	var out []string
	for _, r := range slices.Compact(ranges) {
		for _, protocol := range []string{"tcp", ""} {
			match := ""
			if protocol != "" {
				match = " -p " + protocol
			}
			out = append(out, fmt.Sprintf("-d %s%s -j REJECT --reject-with %s", r, match, refusal(protocol)))
		}
	}
	return out
}
