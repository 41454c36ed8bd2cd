package proxy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/coreos/go-iptables/iptables"

	"github.com/berthdev/berth/cluster/object"
)

// The chains of host ports, and the chains that jump to them.
const (
	chainHostPort = "BERTH-HOSTPORT" // nat, from PREROUTING and OUTPUT: forwards to the pod
	chainHostMasq = "BERTH-HOSTMASQ" // nat, from POSTROUTING: makes answers return through this node
	chainLoopback = "BERTH-LOOPBACK" // filter, from INPUT: blocks what route_localnet would open
)

// HostPorts forwards ports of the node to pods, for clients on other machines, on the node
// (including 127.0.0.1) and in its pods. It stores no state except the kernel's rules, which stay
// effective while the process is down; each has the pod's mark in a comment. A machine without host
// ports gets no rules.
type HostPorts struct {
	Range  netip.Prefix // the pods' addresses on this node
	Bridge string       // the interface that connects the pods

	mu sync.Mutex
	// want has the desired rules of each pod by its mark. Pods of an earlier process have no entry
	// until Forward or Release is called for them.
	want   map[string][]rule
	loaded bool
}

var hostPortJumps = []rule{
	{"nat", "PREROUTING", []string{"-m", "addrtype", "--dst-type", "LOCAL", "-m", "comment", "--comment", "berth: host ports", "-j", chainHostPort}},
	{"nat", "OUTPUT", []string{"-m", "addrtype", "--dst-type", "LOCAL", "-m", "comment", "--comment", "berth: host ports", "-j", chainHostPort}},
	{"nat", "POSTROUTING", []string{"-m", "comment", "--comment", "berth: host ports", "-j", chainHostMasq}},
	{"filter", "INPUT", []string{"-m", "comment", "--comment", "berth: host ports", "-j", chainLoopback}},
}

// mark returns the comment that identifies a pod's rules, in the form that iptables prints.
func mark(pod string) string {
	if len(pod) > 200 { // a comment is limited to 255 bytes
		pod = fmt.Sprintf("%s-%x", pod[:180], sha256.Sum256([]byte(pod)))[:200]
	}
	return "berth:" + pod
}

// rules returns the rules that forward the host ports in ports to the address.
func (h *HostPorts) rules(pod string, addr netip.Addr, ports []object.ContainerPort) []rule {
	comment := []string{"-m", "comment", "--comment", mark(pod)}
	var out []rule
	for _, p := range ports {
		if p.HostPort == 0 {
			continue
		}
		proto, from, to := cmp.Or(p.Protocol, "tcp"), strconv.Itoa(p.HostPort), strconv.Itoa(p.Port)
		var at []string
		if p.HostAddress != "" {
			at = []string{"-d", p.HostAddress + "/32"}
			if strings.HasPrefix(p.HostAddress, "127.") { // neighbours can send packets to this address, too
				at = append(at, "-m", "addrtype", "--src-type", "LOCAL")
			}
		} else if p.HostPort == 53 { // the node's pods use its DNS server on this port
			at = []string{"!", "-d", h.Range.Masked().Addr().Next().String() + "/32"}
		}
		out = append(out, rule{"nat", chainHostPort, slices.Concat(at, []string{"-p", proto, "-m", proto, "--dport", from}, comment,
			[]string{"-j", "DNAT", "--to-destination", addr.String() + ":" + to})})
		// Otherwise a pod would answer a neighbour directly, and a client on the loopback not at
		// all.
		for _, source := range []string{"127.0.0.0/8", h.Range.Masked().String()} {
			out = append(out, rule{"nat", chainHostMasq, slices.Concat([]string{"-s", source, "-d", addr.String() + "/32", "-p", proto, "-m", proto, "--dport", to,
				"-m", "conntrack", "--ctstate", "DNAT", "--ctorigdstport", from}, comment, []string{"-j", "MASQUERADE"})})
		}
	}
	return out
}

// Forward makes exactly those host ports in ports lead to the pod at the address. It can be
// repeated; correct rules are left alone.
func (h *HostPorts) Forward(pod string, addr netip.Addr, ports []object.ContainerPort) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	t, err := h.open()
	if err != nil {
		return err
	}
	rules := h.rules(pod, addr, ports)
	if len(rules) == 0 {
		return h.release(t, mark(pod))
	}
	if err := checkHostAddresses(ports); err != nil {
		return err
	}
	h.want[mark(pod)] = rules
	if err := h.prepare(t); err != nil {
		return err
	}
	if err := h.put(t, mark(pod)); err != nil {
		return err
	}
	return forgetOthers(addr, ports)
}

// checkHostAddresses returns an error if a port is bound to an address that the node does not have.
func checkHostAddresses(ports []object.ContainerPort) error {
	for _, p := range ports {
		if p.HostAddress == "" {
			continue
		}
		own, err := ownAddresses()
		if err != nil {
			return err
		}
		if a, err := netip.ParseAddr(p.HostAddress); err != nil || !a.IsLoopback() && !own[a] {
			return fmt.Errorf("the host_address %q of port %q is not an address of this node; change it, or add a constraint that selects the node with that address", p.HostAddress, p.Name)
		}
	}
	return nil
}

// forgetOthers deletes UDP flows of the host ports that lead to other pods. Otherwise a client that
// keeps sending would never reach the new pod.
func forgetOthers(addr netip.Addr, ports []object.ContainerPort) error {
	s := &stale{virtual: map[netip.AddrPort]map[netip.AddrPort]bool{}, nodePorts: map[uint16]map[netip.AddrPort]bool{}}
	for _, p := range ports {
		if p.HostPort == 0 || p.Protocol != "udp" {
			continue
		}
		pod := map[netip.AddrPort]bool{netip.AddrPortFrom(addr, uint16(p.Port)): true}
		if only, err := netip.ParseAddr(p.HostAddress); err == nil {
			s.virtual[netip.AddrPortFrom(only, uint16(p.HostPort))] = pod
			s.nodePorts[uint16(p.HostPort)] = nil // an earlier pod may have had the port on all addresses
		} else {
			s.nodePorts[uint16(p.HostPort)] = pod
		}
	}
	return s.forget()
}

// Release stops forwarding to a pod. It succeeds if the pod has no ports.
func (h *HostPorts) Release(pod string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, ok := h.want[mark(pod)]; h.loaded && !ok {
		return nil
	}
	t, err := h.open()
	if err != nil {
		return err
	}
	return h.release(t, mark(pod))
}

// Retain stops forwarding to all pods that are not listed.
func (h *HostPorts) Retain(pods []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	t, err := h.open()
	if err != nil {
		return err
	}
	keep := map[string]bool{}
	for _, p := range pods {
		keep[mark(p)] = true
	}
	for _, m := range slices.Sorted(maps.Keys(h.want)) {
		if !keep[m] {
			if err := h.release(t, m); err != nil {
				return err
			}
		}
	}
	return nil
}

// Ensure restores rules that other programs have changed.
func (h *HostPorts) Ensure() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	t, err := h.open()
	if err != nil || len(h.want) == 0 {
		return err
	}
	if err := h.prepare(t); err != nil {
		return err
	}
	for _, m := range slices.Sorted(maps.Keys(h.want)) {
		if h.want[m] == nil {
			continue
		}
		if err := h.put(t, m); err != nil {
			return err
		}
	}
	return nil
}

// Purge removes only our chains and the jumps to them.
func (h *HostPorts) Purge() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	t, err := openTables()
	if err != nil {
		return err
	}
	if err := removeChains(t, hostPortJumps); err != nil {
		return err
	}
	h.want, h.loaded = map[string][]rule{}, true
	return nil
}

// open reads the rules of an earlier process on its first call.
func (h *HostPorts) open() (*iptables.IPTables, error) {
	t, err := openTables()
	if err != nil || h.loaded {
		return t, err
	}
	h.want = map[string][]rule{}
	for _, chain := range []string{chainHostPort, chainHostMasq} {
		lines, err := listChain(t, "nat", chain)
		if err != nil {
			return nil, err
		}
		for _, l := range lines {
			if m := markOf(l); m != "" {
				h.want[m] = nil
			}
		}
	}
	h.loaded = true
	return t, nil
}

// prepare creates the chains and settings that all host ports need.
func (h *HostPorts) prepare(t *iptables.IPTables) error {
	// Forwarding from the loopback needs route_localnet, which would also let pods reach services
	// that listen only on the machine's loopback. So these are blocked first.
	shut := rule{"filter", chainLoopback, []string{"-d", "127.0.0.0/8", "-i", h.Bridge, "-m", "conntrack", "!", "--ctstate", "RELATED,ESTABLISHED", "-j", "DROP"}}
	if err := ensureChain(t, "filter", chainLoopback, []rule{shut}); err != nil {
		return err
	}
	for _, chain := range []string{chainHostPort, chainHostMasq} {
		if ok, err := t.ChainExists("nat", chain); err != nil {
			return fmt.Errorf("iptables: nat %s: %w", chain, err)
		} else if !ok {
			if err := t.NewChain("nat", chain); err != nil {
				return fmt.Errorf("iptables: nat %s: %w", chain, err)
			}
		}
	}
	if err := ensureJumps(t, hostPortJumps); err != nil {
		return err
	}
	path := filepath.Join("/proc/sys/net/ipv4/conf", h.Bridge, "route_localnet")
	if err := os.WriteFile(path, []byte("1"), 0o644); err != nil { //nolint:gosec // a sysctl
		return fmt.Errorf("cannot enable forwarding from 127.0.0.1: %w", err)
	}
	return nil
}

// put makes the kernel have exactly the desired rules of a pod.
func (h *HostPorts) put(t *iptables.IPTables, mark string) error {
	rules := h.want[mark]
	have, err := marked(t, mark)
	if err != nil {
		return err
	}
	right := len(have) == len(rules)
	for i := 0; right && i < len(rules); i++ {
		if right, err = t.Exists(rules[i].table, rules[i].chain, rules[i].spec...); err != nil {
			return fmt.Errorf("iptables: nat %s: %w", rules[i].chain, err)
		}
	}
	if right {
		return nil
	}
	if err := remove(t, have); err != nil {
		return err
	}
	for _, r := range rules {
		if err := t.Append(r.table, r.chain, r.spec...); err != nil {
			return fmt.Errorf("iptables: nat %s: %w", r.chain, err)
		}
	}
	return nil
}

func (h *HostPorts) release(t *iptables.IPTables, mark string) error {
	have, err := marked(t, mark)
	if err != nil {
		return err
	}
	if err := remove(t, have); err != nil {
		return err
	}
	delete(h.want, mark)
	return nil
}

// marked returns the kernel's rules with a mark.
func marked(t *iptables.IPTables, mark string) ([]rule, error) {
	var out []rule
	for _, chain := range []string{chainHostPort, chainHostMasq} {
		lines, err := listChain(t, "nat", chain)
		if err != nil {
			return nil, err
		}
		for _, l := range lines {
			if markOf(l) == mark {
				spec := strings.Fields(strings.ReplaceAll(strings.TrimPrefix(l, "-A "+chain+" "), `"`, "")) // none of our arguments contains a space
				out = append(out, rule{"nat", chain, spec})
			}
		}
	}
	return out, nil
}

func remove(t *iptables.IPTables, rules []rule) error {
	for _, r := range rules {
		if err := t.Delete(r.table, r.chain, r.spec...); err != nil {
			return fmt.Errorf("iptables: %s %s: %w", r.table, r.chain, err)
		}
	}
	return nil
}

// markOf returns the mark in a line of iptables, or "" if the rule is not ours.
func markOf(line string) string {
	_, rest, _ := strings.Cut(line, "--comment ")
	word, _, _ := strings.Cut(rest, " ")
	if m := strings.Trim(word, `"`); strings.HasPrefix(m, "berth:") {
		return m
	}
	return ""
}

// listChain returns the rules of a chain; none if it does not exist.
func listChain(t *iptables.IPTables, table, chain string) ([]string, error) {
	ok, err := t.ChainExists(table, chain)
	if err != nil {
		return nil, fmt.Errorf("iptables: %s %s: %w", table, chain, err)
	}
	if !ok {
		return nil, nil
	}
	lines, err := t.List(table, chain)
	if err != nil {
		return nil, fmt.Errorf("iptables: %s %s: %w", table, chain, err)
	}
	return lines, nil
}
