package proxy

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/coreos/go-iptables/iptables"

	"github.com/berthdev/berth/cluster/object"
)

// The chains of masquerading and forwarding, and the chains that jump to them.
const (
	chainMasquerade = "BERTH-MASQ"    // nat, from POSTROUTING
	chainForward    = "BERTH-FORWARD" // filter, from FORWARD
)

// Masquerade lets pods connect to the outside with the node's address, and accepts their packets
// even if the machine's own policy in iptables would drop them. Other tables of nftables, such as
// firewalld's, still apply.
type Masquerade struct {
	Range netip.Prefix   // the pods' addresses on this node
	Keep  []netip.Prefix // destinations that see the pods' own addresses: all pods and services (see Following)

	mu       sync.Mutex
	k        *kernel
	verified uint32 // the kernel's generation when all rules were last correct
	known    bool   // verified is valid
}

// rule is a rule in one of our chains.
type rule struct {
	table, chain string
	spec         []string
}

// rules returns the desired rules of the chains, in order.
func (m *Masquerade) rules() []rule {
	r := m.Range.Masked().String()
	var out []rule
	for _, k := range append([]netip.Prefix{m.Range}, m.Keep...) {
		out = append(out, rule{"nat", chainMasquerade, []string{"-s", r, "-d", k.Masked().String(), "-j", "RETURN"}})
	}
	return append(out,
		// Multicast is not routed; translating it breaks it on the bridge.
		rule{"nat", chainMasquerade, []string{"-s", r, "-d", "224.0.0.0/4", "-j", "RETURN"}},
		rule{"nat", chainMasquerade, []string{"-s", r, "-j", "MASQUERADE"}},
		rule{"filter", chainForward, []string{"-s", r, "-j", "ACCEPT"}},
		rule{"filter", chainForward, []string{"-d", r, "-j", "ACCEPT"}},
	)
}

var jumps = []rule{
	{"nat", "POSTROUTING", []string{"-m", "comment", "--comment", "berth: pods", "-j", chainMasquerade}},
	{"filter", "FORWARD", []string{"-m", "comment", "--comment", "berth: pods", "-j", chainForward}},
}

func openTables() (*iptables.IPTables, error) {
	t, err := iptables.New(iptables.IPFamily(iptables.ProtocolIPv4), iptables.Timeout(5))
	if err != nil {
		return nil, fmt.Errorf("iptables cannot be used (%w); install it: apt-get install iptables", err)
	}
	return t, nil
}

// Ensure creates missing rules and removes wrong ones. It can be repeated at any time. If no rule of the
// machine has changed, it costs one request to the kernel.
func (m *Masquerade) Ensure() error {
	_, err := m.repair()
	return err
}

// repair does the same as Ensure and describes what it changed.
func (m *Masquerade) repair() (mended []string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.k == nil {
		if m.k, err = openKernel(); err != nil {
			return nil, err
		}
	}
	at, counted := m.k.generation()
	if counted && m.known && at == m.verified {
		return nil, nil
	}
	t := m.k.t
	want := map[[2]string][]rule{}
	var chains [][2]string
	for _, r := range m.rules() {
		k := [2]string{r.table, r.chain}
		if want[k] == nil {
			chains = append(chains, k)
		}
		want[k] = append(want[k], r)
	}
	for _, k := range chains {
		right, err := chainIs(t, k[0], k[1], want[k])
		if err != nil {
			return mended, err
		}
		if right {
			continue
		}
		if err := ensureChain(t, k[0], k[1], want[k]); err != nil {
			return mended, err
		}
		mended = append(mended, fmt.Sprintf("rules of chain %s (%s)", k[1], k[0]))
	}
	for _, j := range jumps {
		if ok, err := t.Exists(j.table, j.chain, j.spec...); err != nil {
			return mended, fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
		} else if ok {
			continue
		}
		if err := ensureJumps(t, []rule{j}); err != nil {
			return mended, err
		}
		mended = append(mended, fmt.Sprintf("jump from %s (%s)", j.chain, j.table))
	}
	m.known, m.verified = counted && len(mended) == 0, at
	return mended, nil
}

// Following is a Masquerade that follows the ranges of the cluster's network.
type Following struct{ *Masquerade }

// Apply sets the destinations that see the pods' own addresses to the ranges in the view.
func (f Following) Apply(_ context.Context, v *object.NetworkView) error {
	if v.Network == nil || !f.setKeep(ClusterRanges(&v.Network.Spec)) {
		return nil
	}
	return f.Masquerade.Ensure()
}

// Ensure restores rules that other programs have changed.
func (f Following) Ensure(context.Context) ([]string, error) { return f.repair() }

// ClusterRanges returns the ranges of all pods and of all services.
func ClusterRanges(n *object.NetworkSpec) []netip.Prefix {
	var out []netip.Prefix
	for _, s := range []string{n.Pods, n.Services} {
		if p, ok := object.Prefix(s); ok {
			out = append(out, p)
		}
	}
	return out
}

// setKeep sets Keep and reports whether it has changed.
func (m *Masquerade) setKeep(ranges []netip.Prefix) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Equal(m.Keep, ranges) {
		return false
	}
	m.Keep, m.known = ranges, false
	return true
}

// ensureJumps inserts missing jumps at the beginning of their chains, before rules of the machine's
// owner that drop packets.
func ensureJumps(t *iptables.IPTables, jumps []rule) error {
	for _, j := range jumps {
		if ok, err := t.Exists(j.table, j.chain, j.spec...); err != nil {
			return fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
		} else if ok {
			continue
		}
		if err := t.Insert(j.table, j.chain, 1, j.spec...); err != nil {
			return fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
		}
	}
	return nil
}

// chainIs reports whether a chain has exactly these rules.
func chainIs(t *iptables.IPTables, table, chain string, want []rule) (bool, error) {
	exists, err := t.ChainExists(table, chain)
	if err != nil {
		return false, fmt.Errorf("iptables: %s %s: %w", table, chain, err)
	}
	if !exists {
		return false, nil
	}
	have, err := t.List(table, chain)
	if err != nil {
		return false, fmt.Errorf("iptables: %s %s: %w", table, chain, err)
	}
	lines := []string{"-N " + chain}
	for _, r := range want {
		lines = append(lines, "-A "+chain+" "+strings.Join(r.spec, " "))
	}
	return slices.Equal(have, lines), nil
}

func ensureChain(t *iptables.IPTables, table, chain string, want []rule) error {
	if right, err := chainIs(t, table, chain, want); right || err != nil {
		return err
	}
	if err := t.ClearChain(table, chain); err != nil { // creates it if necessary
		return fmt.Errorf("iptables: %s %s: %w", table, chain, err)
	}
	for _, r := range want {
		if err := t.Append(table, chain, r.spec...); err != nil {
			return fmt.Errorf("iptables: %s %s: %w", table, chain, err)
		}
	}
	return nil
}

// Purge removes only our chains and the jumps to them.
func (m *Masquerade) Purge() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, err := openTables()
	if err != nil {
		return err
	}
	return removeChains(t, jumps)
}

// removeChains removes jumps and then the chains that they lead to.
func removeChains(t *iptables.IPTables, jumps []rule) error {
	for _, j := range jumps {
		for {
			ok, err := t.Exists(j.table, j.chain, j.spec...)
			if err != nil || !ok {
				break // the rule or its target does not exist, as intended
			}
			if err := t.Delete(j.table, j.chain, j.spec...); err != nil {
				return fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
			}
		}
	}
	for _, j := range jumps {
		own := j.spec[len(j.spec)-1]
		if ok, err := t.ChainExists(j.table, own); err != nil {
			return fmt.Errorf("iptables: %s %s: %w", j.table, own, err)
		} else if ok {
			if err := t.ClearAndDeleteChain(j.table, own); err != nil {
				return fmt.Errorf("iptables: %s %s: %w", j.table, own, err)
			}
		}
	}
	return nil
}
