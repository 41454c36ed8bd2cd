package wireguard

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"go4.org/netipx"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// keepalive keeps the mappings of NAT routers open, and makes peers shake hands without traffic.
	keepalive = 25 * time.Second
	// sessionLife is how long WireGuard uses the result of a handshake. It renews it a minute earlier.
	sessionLife = 3 * time.Minute
	// directPatience is how long two nodes try to reach each other before they use a relay. It covers two handshakes.
	directPatience = 6 * time.Second
	// After a change of keys, a handshake is repeated after rekeyPause, and then after twice as long each time.
	rekeyPause = 300 * time.Millisecond
	rekeyTime  = 3 * time.Second
)

// Node is a node as the masters describe it.
type Node struct {
	Name    string
	Key     string // public; empty until the node has published one
	Address netip.Addr
	Ranges  []netip.Prefix // of its pods
	Lost    bool
}

// mesh has what the device does not store about each peer, by the name of its node.
type mesh map[string]contact

type contact struct {
	key            wgtypes.Key
	address        netip.Addr // the advertised one
	direct         time.Time  // when a direct session last existed or was first tried
	rekeyed, retry time.Time  // since when a handshake with new keys is awaited, and when it is repeated
}

// needsHandshake reports whether the handshake after a change of keys has to be repeated. Both nodes start one at the
// same moment, so the two can cancel each other, and WireGuard itself would wait five seconds.
func (c *contact) needsHandshake(newKeys, hasSession bool, now time.Time) bool {
	switch waited := now.Sub(c.rekeyed); {
	case newKeys && (hasSession || waited < rekeyTime):
		c.rekeyed, c.retry = now, now.Add(rekeyPause)
	case hasSession || waited >= rekeyTime:
		c.rekeyed = time.Time{}
	case !now.Before(c.retry):
		c.retry = now.Add(waited + rekeyPause)
		return true
	}
	return false
}

func (m *mesh) isRekeying() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(*m)), func(c contact) bool { return !c.rekeyed.IsZero() })
}

// update returns the changes that turn the peers of a device into those for some nodes, and the nodes that are
// connected. With replace, it returns all peers. Every node must pass the nodes in the same order: of two with one key,
// the first keeps it, and the first with a public address is the relay.
func (m *mesh) update(self Node, nodes []Node, peers []wgtypes.Peer, replace bool, now time.Time) (changes []wgtypes.PeerConfig, connected map[string]bool) {
	have := map[wgtypes.Key]wgtypes.Peer{}
	for _, p := range peers {
		have[p.PublicKey] = p
	}
	hasSession := func(k wgtypes.Key) bool { return now.Sub(have[k].LastHandshakeTime) < sessionLife }
	next, want := mesh{}, map[wgtypes.Key]*wgtypes.PeerConfig{}
	var relay *wgtypes.PeerConfig
	for _, n := range nodes {
		key, err := wgtypes.ParseKey(n.Key)
		if err != nil || want[key] != nil || n.Key == self.Key {
			continue
		}
		c, known := (*m)[n.Name]
		if !known {
			c = contact{key: key, address: n.Address}
		}
		old, exists := have[c.key]
		if wasRelayed := exists && len(old.AllowedIPs) == 0; hasSession(c.key) || !known && !wasRelayed {
			c.direct = now
		}
		p := &wgtypes.PeerConfig{PublicKey: key, ReplaceAllowedIPs: true, PersistentKeepaliveInterval: new(keepalive)}
		// A node behind NAT can only be reached where its packets have come from.
		if p.Endpoint = old.Endpoint; !exists || c.address != n.Address || now.Sub(c.direct) >= directPatience {
			p.Endpoint = net.UDPAddrFromAddrPort(netip.AddrPortFrom(n.Address, object.WireGuardPort))
		}
		if self.Name < n.Name && c.needsHandshake(replace || c.key != key, hasSession(c.key), now) { // a new peer starts one
			changes = append(changes, wgtypes.PeerConfig{PublicKey: key, Remove: true})
			delete(have, key)
		}
		c.key, c.address = key, n.Address
		next[n.Name], want[key] = c, p
		if relay == nil && !n.Lost && object.IsPublic(n.Address) && !object.IsPublic(self.Address) {
			relay = p
		}
	}
	*m, connected = next, map[string]bool{}
	for _, n := range nodes {
		c, ok := next[n.Name]
		if !ok {
			continue
		}
		through := want[c.key]
		if relay != nil && !object.IsPublic(n.Address) && now.Sub(c.direct) >= directPatience {
			through = relay
		}
		for _, r := range n.Ranges {
			through.AllowedIPs = append(through.AllowedIPs, *netipx.PrefixIPNet(r))
		}
		connected[n.Name] = hasSession(through.PublicKey)
	}
	if replace {
		have = nil
	}
	return append(changes, differences(have, want)...), connected
}

// differences leaves out what is unchanged, because a peer drops packets while its ranges are replaced.
func differences(have map[wgtypes.Key]wgtypes.Peer, want map[wgtypes.Key]*wgtypes.PeerConfig) (changes []wgtypes.PeerConfig) {
	for key := range have {
		if want[key] == nil {
			changes = append(changes, wgtypes.PeerConfig{PublicKey: key, Remove: true})
		}
	}
	for key, p := range want {
		old, exists := have[key]
		if !exists || old.Endpoint.String() != p.Endpoint.String() || !slices.Equal(sorted(old.AllowedIPs), sorted(p.AllowedIPs)) {
			changes = append(changes, *p)
		}
	}
	return changes
}

func sorted(ranges []net.IPNet) (texts []string) {
	for _, r := range ranges {
		texts = append(texts, r.String())
	}
	slices.Sort(texts)
	return texts
}
