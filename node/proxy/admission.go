package proxy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/coreos/go-iptables/iptables"
)

// Admission applies an Opening. It accepts packets to and from the node itself that the machine's own policy in
// iptables, such as that of ufw, would drop, and it closes the pod network. It stores no state except the kernel's rules.
type Admission struct {
	mu         sync.Mutex
	ipv4, ipv6 admissionRules
}

// admissionRules are the rules of one address family.
type admissionRules struct {
	group    chainGroup
	k        *kernel
	want     ruleSet // nil before the first Open
	written  bool    // whether want has been written
	verified uint32  // the kernel's generation when all rules were last correct
	known    bool    // whether verified is valid
}

// chainGroup names the chains that belong together, and the jumps to them.
type chainGroup struct {
	chains []string
	jumps  []rule // at the top of their chains
	late   string // the chain that follows the owner's rules in INPUT
}

var admissionGroup = chainGroup{
	chains: []string{chainInput, chainIngress, chainOutput, chainTunnel, chainRelay, chainOutside, chainMembers, chainClearText},
	jumps: []rule{
		admissionJump("filter", "INPUT", chainInput),
		admissionJump("filter", "OUTPUT", chainOutput),
		admissionJump("filter", "FORWARD", chainRelay),
		admissionJump("raw", "PREROUTING", chainOutside),
		admissionJump("mangle", "POSTROUTING", chainClearText),
	},
	late: chainIngress,
}

func admissionJump(table, from, to string) rule {
	return rule{table, from, []string{"-m", "comment", "--comment", "berth: node", "-j", to}}
}

func (g chainGroup) has(chain string) bool { return slices.Contains(g.chains, chain) }

// Open replaces the rules by those of an opening.
func (a *Admission) Open(ctx context.Context, o Opening) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ipv4.set(admissionGroup, o.chains(false))
	if hasIPv6() {
		a.ipv6.set(admissionGroup, o.chains(true))
	}
	_, err := a.ipv4.reconcile(ctx, iptables.ProtocolIPv4)
	_, _ = a.ipv6.reconcile(ctx, iptables.ProtocolIPv6) // Ensure reports it; a machine without ip6tables still runs pods
	return err
}

// hasIPv6 reports whether the kernel supports IPv6.
func hasIPv6() bool {
	_, err := os.Stat("/proc/sys/net/ipv6")
	return err == nil
}

// Ensure restores rules that other programs have changed, and describes them. If no rule of the
// machine has changed, it costs one request to the kernel for each address family.
func (a *Admission) Ensure(ctx context.Context) (mended []string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	mended4, err4 := a.ipv4.reconcile(ctx, iptables.ProtocolIPv4)
	mended6, err6 := a.ipv6.reconcile(ctx, iptables.ProtocolIPv6)
	if mended4 || mended6 {
		mended = append(mended, "another program had removed the iptables rules that let packets for pods and ingresses reach this node")
	}
	return mended, errors.Join(err4, err6)
}

// Purge removes only our chains and the jumps to them.
func (a *Admission) Purge() error {
	err := a.Open(context.Background(), Opening{})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ipv4, a.ipv6 = admissionRules{}, admissionRules{}
	return err
}

func (a *admissionRules) set(g chainGroup, want ruleSet) {
	a.group = g
	if !reflect.DeepEqual(a.want, want) {
		a.want, a.written, a.known = want, false, false
	}
}

// reconcile writes the chains that differ from a.want, and reports whether jumps to them had been removed.
func (a *admissionRules) reconcile(ctx context.Context, family iptables.Protocol) (mended bool, err error) {
	if a.want == nil {
		return false, nil
	}
	if a.k == nil {
		if a.k, err = openFamily(family); err != nil {
			return false, err
		}
	}
	at, counted := a.k.generation()
	if counted && a.known && at == a.verified {
		return false, nil
	}
	correct := true
	for _, table := range slices.Sorted(maps.Keys(a.want)) {
		if a.written && len(a.want[table]) == 0 {
			continue
		}
		wrong, missing, err := a.reconcileTable(ctx, table)
		if err != nil {
			return false, fmt.Errorf("cannot write the rules for the node's own packets: %w", err)
		}
		mended, correct = mended || missing && a.written, correct && !wrong && !missing
	}
	// If anything was wrong, check again the next time: another program may be changing rules now.
	a.written, a.known, a.verified = true, counted && correct, at
	return mended, nil
}

// reconcileTable reports whether chains of a table were wrong, and whether jumps to them were missing.
func (a *admissionRules) reconcileTable(ctx context.Context, table string) (wrong, missing bool, err error) {
	want := a.want[table]
	have, jumps, err := a.k.readChains(ctx, a.group.has, table)
	if err != nil && len(want) == 0 {
		return false, false, ctx.Err() // a kernel may lack a table that is not needed
	} else if err != nil {
		return false, false, err
	}
	var add []rule
	for _, j := range a.group.jumps {
		line := "-A " + j.chain + " " + strings.Join(j.spec, " ")
		_, needed := want[j.spec[len(j.spec)-1]]
		if needed && !slices.Contains(jumps[table], line) {
			add = append(add, j)
		}
		for _, x := range jumps[table] {
			if !needed && x == line {
				err = errors.Join(err, a.k.t.Delete(j.table, j.chain, j.spec...))
			}
		}
	}
	_, opens := want[a.group.late]
	if _, opened := have[table][a.group.late]; err == nil && opened && !opens {
		_, err = a.k.placeLateJump(ctx, a.group.late, false)
	}
	script, written := have.script(ruleSet{table: want})
	if err == nil && len(written) > 0 {
		err = a.k.write(ctx, script)
	}
	if err == nil {
		err = ensureJumps(a.k.t, add)
	}
	moved := false
	if err == nil && opens {
		moved, err = a.k.placeLateJump(ctx, a.group.late, true)
	}
	return len(written) > 0 || moved, len(add) > 0, err
}
