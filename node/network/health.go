package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/pathprobe"
)

const (
	// switchPatience is how long a change of the mode may take until it is a problem.
	switchPatience = 18 * time.Second
	// mostNamed limits the nodes and the problems in a message.
	mostNamed = 4
	leastMTU  = 576
)

// Probe tests the paths to other nodes until ctx ends. Ensure and Status report the results. With CNI plugins it tests
// nothing, because the nodes have no known address in their pod ranges.
func (r *Routes) Probe(ctx context.Context) error {
	if !r.cfg.Source.IsValid() {
		return nil
	}
	return r.prober.Run(ctx, r.cfg.Source, r.cfg.Changed)
}

// Status returns what the node reports to the masters. It can always be called.
func (r *Routes) Status() object.NodeNetwork {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// assess updates the status after the routes were written, and returns all problems.
func (r *Routes) assess(t *table, v *object.NetworkView, want []way, problems []error) error {
	failures, probed := r.assessPaths(r.ringOf(v, want), func(w way) int { return r.wayMTU(t, v, w) })
	problems = append(r.explainFailures(t, modeOf(v), want, failures), problems...)
	if r.Status().Isolated { // this comes first, because the network works for the other nodes
		problems = slices.Insert(problems, 0, errIsolated)
	}
	var held []string
	for _, w := range want {
		if w.held {
			held = append(held, w.node)
		}
	}
	if len(held) == 0 {
		r.heldSince = time.Time{}
	} else if r.heldSince = cmp.Or(r.heldSince, time.Now()); modeOf(v) == "wireguard" && time.Since(r.heldSince) > switchPatience {
		problems = append(problems, fmt.Errorf("pod traffic to %s is still unencrypted, because there is no WireGuard handshake. Open UDP port %d between the nodes, and start or remove nodes that are lost",
			nodeList(held), object.WireGuardPort))
	}
	var texts []string
	for _, p := range problems[:min(len(problems), mostNamed)] {
		texts = append(texts, p.Error())
	}
	device := t.devices[byWireGuard]
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.PublicKey, r.status.Userspace = r.wireGuard.PublicKey(), device != nil && device.Type() != "wireguard"
	r.status.Switching, r.status.Probed, r.status.Problem = len(held) > 0, probed || !r.cfg.Source.IsValid(), strings.Join(texts, "; ")
	return errors.Join(problems...)
}

// explainFailures returns one problem for each likely cause.
func (r *Routes) explainFailures(t *table, mode string, want []way, failures []pathprobe.Failure) (problems []error) {
	silent, limited, mtu := map[string][]string{}, []string(nil), internetMTU
	for _, f := range failures {
		if f.Passes >= leastMTU {
			limited, mtu = append(limited, f.Name), min(mtu, f.Passes)
		} else if i := slices.IndexFunc(want, func(w way) bool { return w.node == f.Name }); i >= 0 {
			cause := r.likelyCause(t, mode, want[i])
			silent[cause] = append(silent[cause], f.Name)
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(silent)) {
		problems = append(problems, fmt.Errorf("the pods of %s are unreachable. Either a node is down, or the network needs a change. %s", nodeList(silent[cause]), cause))
	}
	if len(limited) > 0 {
		problems = append(problems, fmt.Errorf("large packets to the pods of %s are dropped, while small ones pass. Set mtu = %d in the network block", nodeList(limited), mtu))
	}
	return problems
}

// likelyCause returns why a way carries nothing, and what to do about it.
func (r *Routes) likelyCause(t *table, mode string, w way) string {
	const firewall = "Open UDP port %d (%s) between the nodes, also in your provider's firewall"
	const advertise = "give each node behind 1:1 NAT its public address with --advertise"
	_, near := t.onLink(w.via)
	here, there := object.IsPublic(r.cfg.Address), object.IsPublic(w.via)
	switch {
	case !t.uplink.hasAddress && !here:
		return fmt.Sprintf("This machine does not have its advertised address %s. Correct --advertise, and restart the agent", r.cfg.Address)
	case w.by == byRoute && mode != "wireguard":
		return `The network probably drops packets with the addresses of pods, as cloud subnets and VPNs do. Set mode = "vxlan" in the network block`
	case mode == "wireguard" && (near || here || there):
		return fmt.Sprintf(firewall, object.WireGuardPort, "WireGuard")
	case mode == "wireguard":
		return fmt.Sprintf(firewall+". Nodes in different private networks need a relay: add a node with a public address, or "+advertise, object.WireGuardPort, "WireGuard")
	case near || here && there:
		return fmt.Sprintf(firewall, r.cfg.Port, "VXLAN")
	}
	return fmt.Sprintf(firewall+`. If NAT separates them, set mode = "wireguard" in the network block, and `+advertise, r.cfg.Port, "VXLAN")
}

// nodeList names some nodes.
func nodeList(names []string) string {
	if names = slices.Compact(slices.Sorted(slices.Values(names))); len(names) == 1 {
		return "node " + names[0]
	} else if len(names) > mostNamed {
		names = append(names[:mostNamed:mostNamed], "others")
	}
	return "nodes " + strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
