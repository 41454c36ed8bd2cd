package ingress

import (
	"net/netip"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// portConnectTimeout and portRetries are for the connections of a forwarded port to pods. They equal
	// the defaults of a path.
	portConnectTimeout = 2 * time.Second
	portRetries        = 2
)

// portKey identifies a forwarded port among those of all ingresses.
type portKey struct {
	protocol string
	number   uint16
}

// port is a forwarded port of an ingress, prepared for serving.
type port struct {
	key     portKey
	front   *front
	pods    *pool
	leaving []string // addresses of stopping pods, which keep their UDP sessions
	series  *portSeries
}

// port adds a forwarded port.
func (c *compiled) port(v *object.NetworkView, l lasting, spec *object.IngressPort, was *compiled) {
	p := &port{key: portKey{spec.Protocol, uint16(spec.Port)}, front: c.front, series: l.portSeries(portLabels{c.front.name, spec.Name, spec.Protocol})}
	p.pods = &pool{service: spec.Service, turn: &rotor{}, start: &rotor{}}
	if was != nil {
		for _, before := range was.ports {
			if before.key == p.key {
				p.pods.turn, p.pods.start = before.pods.turn, before.pods.start
			}
		}
	}
	p.leaving = c.fill(p.pods, v, "port "+spec.Name, spec.Destination(c.ref.Namespace), func(pod, address string) target {
		return target{up: l.upstream(upstreamKey{service: spec.Service, pod: pod, address: address, protocol: spec.Protocol})}
	})
	c.ports = append(c.ports, p)
}

// arrangePorts gives each forwarded port to the oldest ingress that claims it.
func (t *table) arrangePorts() {
	var order []*compiled
	for _, c := range t.list {
		if len(c.ports) > 0 {
			order = append(order, c)
		}
	}
	slices.SortStableFunc(order, func(a, b *compiled) int { return object.CompareIngresses(a.ingress, b.ingress) })
	t.ports = map[portKey]*port{}
	for _, c := range order {
		if len(c.routes) == 0 { // otherwise its site has them
			t.lacks = append(t.lacks, c.lacks...)
		}
		for _, p := range c.ports {
			if first := t.ports[p.key]; first != nil {
				t.lacks = append(t.lacks, c.ref.String()+": port "+object.NodePortClaim(p.key.protocol, int(p.key.number))+" is served by "+first.front.ref.String()+" already")
				continue
			}
			t.ports[p.key] = p
		}
	}
}

// choosePod returns a pod of a port that is not in tried, and counts it as active; nil if there is none.
// The caller ends the request for which a drain waits.
func (s *Server) choosePod(key portKey, tried []*upstream) *upstream {
	for {
		p := s.table.Load().ports[key]
		if p == nil {
			return nil
		}
		t := p.pods.pick(tried)
		if t == nil {
			return nil
		}
		if t.up.acquire() { // otherwise the pod has just left, and there is a newer table
			return t.up
		}
	}
}

// keeps reports whether a UDP session can stay with its pod: that is ready, or still stopping.
func (p *port) keeps(up *upstream) bool {
	if slices.Contains(p.leaving, up.key.address) {
		return up.life.Err() == nil
	}
	return slices.ContainsFunc(p.pods.shares, func(s share) bool {
		return slices.ContainsFunc(s.targets, func(t target) bool { return t.up == up })
	})
}

// clientOf returns the address of a client as allow and deny lists have it.
func clientOf(from netip.AddrPort) netip.Addr { return from.Addr().Unmap().WithZone("") }
