package proxy

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// The chains that accept packets to and from the node itself, all in the table filter.
const (
	chainInput  = "BERTH-INPUT"  // from INPUT
	chainOutput = "BERTH-OUTPUT" // from OUTPUT
	chainTunnel = "BERTH-TUNNEL" // from both: VXLAN packets between the nodes
)

const (
	portNames  = 53
	portTunnel = 8472
)

// Opening lists the packets that the node itself sends and receives for its pods.
type Opening struct {
	Own   netip.Prefix     // this node's pods, which use its DNS server
	Pods  netip.Prefix     // the pods of all nodes, to which its probes and its ingress connect
	Nodes []netip.Addr     // sorted addresses of the nodes with which it exchanges VXLAN packets
	Ports []netip.AddrPort // TCP ports of its ingress; an unspecified address means all addresses
	// UDPPorts are the UDP ports of its ingress.
	UDPPorts []netip.AddrPort
	// Masters has the addresses of the masters' APIs, one of which may be on this machine.
	Masters []netip.AddrPort
}

// Admission accepts packets to and from the node itself that the machine's own policy in iptables,
// such as that of ufw, would drop. It stores no state except the kernel's rules.
type Admission struct {
	mu       sync.Mutex
	k        *kernel
	want     map[string][]string // nil before the first Open
	jumped   bool                // whether the jumps have existed
	verified uint32              // the kernel's generation when all rules were last correct
	known    bool                // whether verified is valid
}

var admissionJumps = []rule{
	{"filter", "INPUT", []string{"-m", "comment", "--comment", "berth: node", "-j", chainInput}},
	{"filter", "OUTPUT", []string{"-m", "comment", "--comment", "berth: node", "-j", chainOutput}},
}

func isAdmissionChain(name string) bool {
	return name == chainInput || name == chainOutput || name == chainTunnel
}

// chains returns the rules of an opening as iptables-save prints them.
func (o *Opening) chains() map[string][]string {
	var in, out, tunnel []string
	if o.Own.IsValid() {
		for _, protocol := range []string{"udp", "tcp"} {
			in = append(in, fmt.Sprintf("-s %s -p %[2]s -m %[2]s --dport %d -j ACCEPT", o.Own.Masked(), protocol, portNames))
		}
	}
	for _, m := range o.Masters {
		if o.Own.IsValid() && m.Addr().Is4() {
			in = append(in, fmt.Sprintf("-s %s -d %s/32 -p tcp -m tcp --dport %d -j ACCEPT", o.Own.Masked(), m.Addr(), m.Port()))
		}
	}
	if o.Pods.IsValid() {
		in = append(in, fmt.Sprintf("-s %s -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", o.Pods.Masked()))
		out = append(out, fmt.Sprintf("-d %s -j ACCEPT", o.Pods.Masked()))
	}
	accept := func(protocol string, ports []netip.AddrPort) {
		for _, p := range ports {
			to := ""
			if !p.Addr().IsUnspecified() {
				to = fmt.Sprintf("-d %s/32 ", p.Addr())
			}
			in = append(in, fmt.Sprintf("%s-p %s -m %[2]s --dport %d -j ACCEPT", to, protocol, p.Port()))
		}
	}
	accept("tcp", o.Ports)
	accept("udp", o.UDPPorts)
	if len(o.Nodes) > 0 {
		// Other packets skip the list of nodes.
		jump := fmt.Sprintf("-p udp -m udp --dport %d -j %s", portTunnel, chainTunnel)
		in, out = append(in, jump), append(out, jump)
	}
	for _, a := range o.Nodes {
		tunnel = append(tunnel, fmt.Sprintf("-s %s/32 -j ACCEPT", a), fmt.Sprintf("-d %s/32 -j ACCEPT", a))
	}
	return map[string][]string{chainInput: in, chainOutput: out, chainTunnel: tunnel}
}

// Open replaces the rules by those of an opening.
func (a *Admission) Open(ctx context.Context, o Opening) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if want := o.chains(); !maps.EqualFunc(a.want, want, slices.Equal) {
		a.want, a.known = want, false
	}
	_, err := a.reconcile(ctx)
	return err
}

// Ensure restores rules that other programs have changed, and describes them. If no rule of the
// machine has changed, it costs one request to the kernel.
func (a *Admission) Ensure(ctx context.Context) ([]string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.want == nil {
		return nil, nil
	}
	return a.reconcile(ctx)
}

// reconcile writes the chains that differ from a.want; a.mu is held.
func (a *Admission) reconcile(ctx context.Context) (mended []string, err error) {
	if a.k == nil {
		if a.k, err = openKernel(); err != nil {
			return nil, err
		}
	}
	at, counted := a.k.generation()
	if counted && a.known && at == a.verified {
		return nil, nil
	}
	have, jumps, err := a.k.readChains(ctx, isAdmissionChain, "filter")
	if err != nil {
		return nil, err
	}
	script, wrong := have.script(ruleSet{"filter": a.want})
	if len(wrong) > 0 {
		if err := a.k.write(ctx, script); err != nil {
			return nil, fmt.Errorf("cannot write the rules for the node's own packets: %w", err)
		}
	}
	missing := slices.DeleteFunc(slices.Clone(admissionJumps), func(j rule) bool {
		return slices.Contains(jumps["filter"], "-A "+j.chain+" "+strings.Join(j.spec, " "))
	})
	if err := ensureJumps(a.k.t, missing); err != nil {
		return nil, err
	}
	if a.jumped && len(missing) > 0 {
		mended = append(mended, "another program had removed the iptables rules that let packets for pods and ingresses reach this node")
	}
	a.jumped = true
	// If anything was wrong, check again the next time: another program may be changing rules now.
	a.known, a.verified = counted && len(wrong)+len(missing) == 0, at
	return mended, nil
}

// Purge removes only our chains and the jumps to them.
func (a *Admission) Purge() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	k, err := openKernel()
	if err != nil {
		return err
	}
	for _, j := range admissionJumps {
		for {
			if ok, err := k.t.Exists(j.table, j.chain, j.spec...); err != nil || !ok {
				break // the rule or its target does not exist, as intended
			}
			if err := k.t.Delete(j.table, j.chain, j.spec...); err != nil {
				return fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
			}
		}
	}
	ctx := context.Background()
	have, _, err := k.readChains(ctx, isAdmissionChain, "filter")
	if err != nil {
		return err
	}
	if script, _ := have.script(ruleSet{}); len(script) > 0 {
		if err := k.write(ctx, script); err != nil {
			return fmt.Errorf("cannot remove the rules for the node's own packets: %w", err)
		}
	}
	a.want, a.jumped, a.known = nil, false, false
	return nil
}
