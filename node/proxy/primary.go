package proxy

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/berthdev/berth/node/internal/lostpods"
)

// primaries has the primaries of services, by the addresses that flow.ways returns.
type primaries map[netip.AddrPort]lostpods.Primary

// primaries is empty unless the service follows the primary. p may be nil.
func (p *part) primaries() primaries {
	if p == nil || len(p.flows) == 0 {
		return nil
	}
	primary, follows := lostpods.PrimaryOf(p.flows[0].service, p.flows[0].eps)
	if !follows {
		return nil
	}
	out := primaries{}
	for i := range p.flows {
		for _, by := range p.flows[i].ways() {
			out[by] = primary
		}
	}
	return out
}

// movedPrimaries returns the primaries that have changed in several calls of Apply. For a new process, all have.
func movedPrimaries(applies [][]change) primaries {
	moved := primaries{}
	for _, changes := range applies {
		added := primaries{} // they come last, because an address may move from one service to another
		for _, c := range changes {
			before, after := c.before.primaries(), c.after.primaries()
			if maps.EqualFunc(before, after, slices.Equal) {
				continue
			}
			for by := range before {
				delete(moved, by)
			}
			maps.Copy(added, after)
		}
		maps.Copy(moved, added)
	}
	return moved
}

// leadsToFormerPrimary reports whether a service has sent a connection to a pod that is no longer its primary. An
// unanswered connection counts even before there is a successor, because the pauses between its attempts keep doubling.
func (k *pass) leadsToFormerPrimary(c *connection) bool {
	if len(k.moved) == 0 || !c.translated() {
		return false
	}
	primary, moved := k.moved[k.entrance(c)]
	if !moved {
		primary, moved = k.moved[anyPort(c.to)]
	}
	waitsInVain := moved && len(primary) == 0 && c.state == tcpSynSent
	return waitsInVain || primary.Replaces(c.pod.Addr())
}
