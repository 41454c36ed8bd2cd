package proxy

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/coreos/go-iptables/iptables"
)

const (
	chainGuarded  = "BERTH-GUARDED"  // mangle, from INPUT: drops the packets of strangers, whatever the table filter accepts
	chainAdmitted = "BERTH-ADMITTED" // filter, from INPUT after the owner's rules: accepts the others
)

var guardGroup = chainGroup{
	chains: []string{chainGuarded, chainAdmitted},
	jumps:  []rule{admissionJump("mangle", "INPUT", chainGuarded)},
	late:   chainAdmitted,
}

// GuardedPort is a TCP port that only the machine itself, its pods, its tunnels and some sources may reach.
type GuardedPort struct {
	Port uint16
	From []netip.Prefix
}

// PortGuard closes ports to strangers, and opens them to the others against a firewall's default. It changes no policy and
// no other port. It is not safe for concurrent use.
type PortGuard struct {
	ipv4, ipv6 admissionRules
}

// Ensure writes the rules for IPv4 and IPv6, unless they are in place. Without ports, it removes them.
func (g *PortGuard) Ensure(ctx context.Context, ports []GuardedPort) error {
	g.ipv4.set(guardGroup, guardChains(ports, false))
	if hasIPv6() {
		g.ipv6.set(guardGroup, guardChains(ports, true))
	}
	_, err4 := g.ipv4.reconcile(ctx, iptables.ProtocolIPv4)
	_, err6 := g.ipv6.reconcile(ctx, iptables.ProtocolIPv6)
	return errors.Join(err4, err6)
}

// guardChains returns the rules of one address family, as iptables-save prints them.
func guardChains(ports []GuardedPort, ipv6 bool) ruleSet {
	if len(ports) == 0 {
		return ruleSet{"filter": {}, "mangle": {}}
	}
	guarded := []string{"-i lo -j RETURN", "-i berth+ -j RETURN"}
	var admitted []string
	for _, p := range ports {
		port := fmt.Sprintf("-p tcp -m tcp --dport %d", p.Port)
		for _, source := range p.From {
			if source.Addr().Is6() != ipv6 {
				continue
			}
			match := port
			if source.Bits() > 0 {
				match = fmt.Sprintf("-s %s %s", source.Masked(), port)
			}
			guarded = append(guarded, match+" -j RETURN")
			admitted = append(admitted, match+" -j ACCEPT")
		}
		guarded = append(guarded, port+" -j DROP")
	}
	return ruleSet{"filter": {chainAdmitted: admitted}, "mangle": {chainGuarded: guarded}}
}
