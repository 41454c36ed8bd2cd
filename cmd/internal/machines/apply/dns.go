package apply

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// dnsPause is the time between two rounds of lookups.
const dnsPause = 2 * time.Second

// awaitDNS waits while the name of a site leads to a machine. This computer's resolver keeps the old records as long as
// those of visitors do, so the wait includes their TTL.
func (r *run) awaitDNS(ctx context.Context, m *machine, sites []string) error {
	own := r.addressesOf(ctx, m)
	var remaining []string
	for _, site := range sites {
		leads, err := r.leadsTo(ctx, site, own)
		if err != nil {
			r.note("%s is not checked: %v", site, err)
		} else if leads {
			remaining = append(remaining, site)
		}
	}
	if len(remaining) == 0 {
		return nil
	}
	r.note("delete the A and AAAA records that lead to %s, and keep or create these:", m.Name)
	r.printRecords(ctx, remaining)
	if r.AllowDegraded {
		return nil
	}
	err := r.await(ctx, func(ctx context.Context) ([]string, error) {
		remaining = slices.DeleteFunc(remaining, func(site string) bool {
			leads, err := r.leadsTo(ctx, site, own)
			return err == nil && !leads
		})
		if len(remaining) == 0 {
			return nil, nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(dnsPause):
		}
		return []string{"DNS still sends the visitors of " + strings.Join(remaining, ", ") + " to " + m.Name}, nil
	})
	return withHint(err, "The machine keeps serving them. To remove it although their requests will fail, pass --allow-degraded.")
}

func (r *run) leadsTo(ctx context.Context, site string, addresses []netip.Addr) (bool, error) {
	found, err := r.transport.Resolve(ctx, strings.Replace(site, "*", "any-name", 1))
	if failure, ok := errors.AsType[*net.DNSError](err); ok && failure.IsNotFound {
		return false, nil
	}
	return slices.ContainsFunc(found, func(a netip.Addr) bool { return slices.Contains(addresses, a) }), err
}

// addressesOf returns a machine's own addresses and those of its SSH host, which differ behind NAT.
func (r *run) addressesOf(ctx context.Context, m *machine) []netip.Addr {
	addresses := m.facts().Sources
	if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Is4() && object.IsPublic(a) }) {
		return addresses
	}
	if name, err := r.transport.HostName(ctx, m.SSH); err == nil {
		outer, _ := r.transport.Resolve(ctx, name) // only a bastion may know the name
		addresses = append(outer, addresses...)
	}
	return addresses
}

// printRecords prints a record of each site for each ingress node that stays.
func (r *run) printRecords(ctx context.Context, sites []string) {
	for _, m := range r.connected() {
		addresses := r.addressesOf(ctx, m)
		if !m.Roles.Ingress || len(addresses) == 0 {
			continue
		}
		address, kind := addresses[max(0, slices.IndexFunc(addresses, object.IsPublic))], "A"
		if address.Is6() {
			kind = "AAAA"
		}
		for _, site := range sites {
			r.note("  %s.  %s  %s  ; %s", site, kind, address, m.Name)
		}
	}
}
