// Package firewalld configures firewalld to accept the packets of pods, other nodes and clients of
// ingresses. Firewalld filters in nftables chains of its own, independent of iptables, and rejects
// what none of its zones allows.
//
// The package uses D-Bus and changes only the runtime configuration, which firewalld forgets when
// it reloads or restarts; then it is applied again. The permanent configuration is never changed.
// The caller says which packets to accept; the package knows neither nodes nor services.
package firewalld

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

const (
	// trusted is the zone that accepts everything.
	trusted = "trusted"
	// mark is the prefix of our rules, which we recognize by their priority. It places them before
	// the rejecting rules of a zone.
	mark = `rule priority="-98" `

	portTunnel = 8472 // VXLAN
)

// Opening lists the packets to accept.
type Opening struct {
	Pods  netip.Prefix     // everything from the pods of all nodes
	Nodes []netip.Addr     // VXLAN packets from other nodes
	Ports []netip.AddrPort // TCP ports of this node, open to all
	// UDPPorts are UDP ports of this node, open to all.
	UDPPorts []netip.AddrPort
}

// Firewall configures the firewalld of this machine, if there is one. Its methods can be called
// concurrently.
type Firewall struct {
	reloaded chan struct{}

	mu     sync.Mutex
	line   line
	want   *Opening // nil before the first Open
	opened bool     // whether everything was accepted before
}

// line is the connection to firewalld.
type line interface {
	// here reports whether there is a firewalld that filters this node's packets.
	here(context.Context) (bool, error)
	// call calls a method and stores its result in to, unless that is nil.
	call(ctx context.Context, method string, to any, args ...any) error
	close() error
}

// New returns a Firewall that changes nothing before Open.
func New() *Firewall {
	f := &Firewall{reloaded: make(chan struct{}, 1)}
	f.line = &bus{reloaded: f.reloaded}
	return f
}

// Reloaded returns a channel that receives an element after firewalld has reloaded or started.
// Firewalld has then forgotten its runtime configuration and removed all rules of iptables.
func (f *Firewall) Reloaded() <-chan struct{} { return f.reloaded }

// Open accepts exactly the packets of an opening. It has to be called periodically: it restores
// what firewalld has forgotten, and returns a description of it.
func (f *Firewall) Open(ctx context.Context, o Opening) (mended []string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.want
	f.want = &o
	if before != nil && before.Pods != o.Pods { // the cluster's range has grown
		f.opened = false
		if err := f.forget(ctx, before.Pods); err != nil {
			return nil, err
		}
	}
	return f.reconcile(ctx)
}

// Close closes the connection; the configuration stays.
func (f *Firewall) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.line.close()
}

// Purge removes our configuration.
func (f *Firewall) Purge() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.want == nil {
		return nil
	}
	f.want = &Opening{Pods: f.want.Pods}
	ctx := context.Background()
	here, err := f.line.here(ctx)
	if err != nil || !here {
		return err
	}
	if err := f.rules(ctx); err != nil {
		return err
	}
	if err := f.forget(ctx, f.want.Pods); err != nil {
		return err
	}
	f.want = nil
	return f.line.close()
}

// Distrust removes a range that another process has opened as that of its pods.
func (f *Firewall) Distrust(ctx context.Context, pods netip.Prefix) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.forget(ctx, pods)
}

// forget removes pods from the zone to which they were added.
func (f *Firewall) forget(ctx context.Context, pods netip.Prefix) error {
	if !pods.IsValid() {
		return nil
	}
	here, err := f.line.here(ctx)
	if err != nil || !here {
		return err
	}
	if err := f.line.call(ctx, zones+"removeSource", nil, trusted, pods.String()); err != nil && !says(err, "UNKNOWN_SOURCE") && !says(err, "ZONE_CONFLICT") {
		return fmt.Errorf("firewalld: cannot remove %s from the zone %s: %w", pods, trusted, err)
	}
	return nil
}

// reconcile compares the configuration of firewalld with f.want and applies the differences; f.mu
// is held.
func (f *Firewall) reconcile(ctx context.Context) (mended []string, err error) {
	here, err := f.line.here(ctx)
	if err != nil || !here {
		return nil, err
	}
	if f.want.Pods.IsValid() {
		pods := f.want.Pods.String()
		var zone string
		if err := f.line.call(ctx, zones+"getZoneOfSource", &zone, pods); err != nil {
			return nil, fmt.Errorf("firewalld: cannot find the zone of %s: %w", pods, err)
		}
		switch zone {
		case "":
			if err := f.line.call(ctx, zones+"addSource", nil, trusted, pods); err != nil && !says(err, "ZONE_ALREADY_SET") {
				return nil, fmt.Errorf("firewalld: cannot add the pods, %s, to the zone %s: %w; try it by hand: firewall-cmd --zone=%[2]s --add-source=%[1]s", pods, trusted, err)
			}
			if f.opened {
				mended = append(mended, "firewalld had forgotten the pods, and rejected their packets until now")
			}
		case trusted:
		default: // configured by its owner
		}
	}
	if err := f.rules(ctx); err != nil {
		return mended, err
	}
	f.opened = true
	return mended, nil
}

// rules updates our rules in every zone that may receive packets to those of f.want.
func (f *Firewall) rules(ctx context.Context) error {
	var want []string
	for _, a := range f.want.Nodes {
		want = append(want, fmt.Sprintf(mark+`family="%s" source address="%s" port port="%d" protocol="udp" accept`, family(a), a, portTunnel))
	}
	accept := func(protocol string, ports []netip.AddrPort) {
		for _, p := range ports {
			to := ""
			if !p.Addr().IsUnspecified() {
				to = fmt.Sprintf(`family="%s" destination address="%s" `, family(p.Addr()), p.Addr())
			}
			want = append(want, fmt.Sprintf(mark+`%sport port="%d" protocol="%s" accept`, to, p.Port(), protocol))
		}
	}
	accept("tcp", f.want.Ports)
	accept("udp", f.want.UDPPorts)
	var all string
	if err := f.line.call(ctx, service+".getDefaultZone", &all); err != nil {
		return fmt.Errorf("firewalld: cannot read the default zone: %w", err)
	}
	var active map[string]map[string][]string
	if err := f.line.call(ctx, zones+"getActiveZones", &active); err != nil {
		return fmt.Errorf("firewalld: cannot list the zones: %w", err)
	}
	for zone, of := range active {
		if zone != all && len(of["interfaces"]) > 0 {
			if err := f.zone(ctx, zone, want); err != nil {
				return err
			}
		}
	}
	return f.zone(ctx, all, want)
}

// family returns firewalld's name for the family of an address.
func family(a netip.Addr) string {
	if a.Is6() {
		return "ipv6"
	}
	return "ipv4"
}

// zone updates our rules in one zone.
func (f *Firewall) zone(ctx context.Context, zone string, want []string) error {
	if zone == trusted {
		return nil
	}
	var have []string
	if err := f.line.call(ctx, zones+"getRichRules", &have, zone); err != nil {
		return fmt.Errorf("firewalld: cannot read the rules of the zone %s: %w", zone, err)
	}
	for _, r := range want {
		if !slices.Contains(have, r) {
			if err := f.line.call(ctx, zones+"addRichRule", nil, zone, r, int32(0)); err != nil && !says(err, "ALREADY_ENABLED") {
				return fmt.Errorf("firewalld: cannot add %s to the zone %s: %w", r, zone, err)
			}
		}
	}
	for _, r := range have {
		if strings.HasPrefix(r, mark) && !slices.Contains(want, r) {
			if err := f.line.call(ctx, zones+"removeRichRule", nil, zone, r); err != nil && !says(err, "NOT_ENABLED") {
				return fmt.Errorf("firewalld: cannot remove %s from the zone %s: %w", r, zone, err)
			}
		}
	}
	return nil
}
