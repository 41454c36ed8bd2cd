package machines

import (
	"net/netip"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Path is a direction in which packets have to pass between two machines.
type Path struct {
	From    string `json:"from"`
	To      string `json:"to"`
	Address string `json:"address"` // of To
	Port    uint16 `json:"port"`
	UDP     bool   `json:"udp,omitempty"`
	// Unserved means that the service of the port does not exist yet.
	Unserved bool `json:"unserved,omitempty"`
}

// Protocol returns "TCP" or "UDP".
func (p Path) Protocol() string {
	if p.UDP {
		return "UDP"
	}
	return "TCP"
}

const (
	modeVXLAN     = "vxlan"
	modeWireGuard = "wireguard"

	// mostPeers is how many nodes each machine is tested against, besides the masters.
	mostPeers = 5
)

// testPaths tests the paths that the new roles need, before any machine gets one.
func (p *planner) testPaths(mode string) {
	testable := p.where(func(m *machine) bool { return m.reachable && m.facts.Address != "" && m.expectedRoles().Any() })
	var hubs []*machine
	for i, m := range testable {
		if i < mostPeers || m.expectedRoles().Master {
			hubs = append(hubs, m)
		}
	}
	var paths []Path
	for _, m := range testable {
		for _, hub := range hubs {
			if hub != m {
				paths = append(paths, newPaths(m, hub, mode)...)
			}
			if !slices.Contains(hubs, m) {
				paths = append(paths, newPaths(hub, m, mode)...)
			}
		}
	}
	if len(paths) > 0 {
		p.plan.Steps = append(p.plan.Steps, Step{Kind: StepTestPaths, Paths: paths})
	}
}

// newRoles returns the roles that the machine has yet to get.
func (m *machine) newRoles() Roles { return m.Roles.without(m.memberships()) }

// expectedRoles returns its new roles and those that work. A broken member must not keep its replacement from joining.
func (m *machine) expectedRoles() Roles {
	added := m.newRoles()
	masterWorks := m.master != nil && m.master.Alive
	nodeWorks := m.node != nil && m.node.ready()
	return Roles{Master: added.Master || masterWorks, Node: added.Node || nodeWorks}
}

// newPaths returns the paths from one machine to another that a new role of either needs.
func newPaths(from, to *machine, mode string) (paths []Path) {
	sender, receiver := from.expectedRoles(), to.expectedRoles()
	senderGains, receiverGains := from.newRoles(), to.newRoles()
	senderJoins := senderGains.Master || senderGains.Node
	add := func(path Path) {
		path.From, path.To, path.Address = from.Name, to.Name, to.facts.Address
		paths = append(paths, path)
	}
	if receiver.Master && (senderJoins || receiverGains.Master) {
		add(Path{Port: to.facts.Ports.API, Unserved: receiverGains.Master})
		if sender.Master {
			add(Path{Port: to.facts.Ports.Raft, Unserved: receiverGains.Master})
		}
	}
	mayUseTunnel := mode == modeWireGuard || mode == ""
	if receiver.Node && (senderJoins || receiverGains.Node) && !mayUseTunnel {
		add(Path{Port: to.facts.Ports.Agent, Unserved: receiverGains.Node})
	}
	if sender.Node && receiver.Node && (senderGains.Node || receiverGains.Node) {
		switch mode {
		case modeVXLAN:
			add(Path{Port: object.VXLANPort, UDP: true, Unserved: receiverGains.Node})
		case modeWireGuard:
			add(Path{Port: object.WireGuardPort, UDP: true, Unserved: receiverGains.Node})
		}
	}
	return paths
}

// Obstacles returns the blocked paths that a cluster cannot do without. WireGuard needs only one direction, and relays
// between nodes that have none, so its paths count only for a new node that has no open one at all.
func Obstacles(tested []Path, isBlocked func(Path) bool) (obstacles []Path) {
	isWireGuard := func(p Path) bool { return p.UDP && p.Port == object.WireGuardPort }
	isolated := map[string]bool{}
	for _, p := range tested {
		if isWireGuard(p) && p.Unserved {
			isolated[p.To] = true
		}
	}
	for _, p := range tested {
		if isWireGuard(p) && !isBlocked(p) {
			isolated[p.From], isolated[p.To] = false, false
		}
	}
	for _, p := range tested {
		needed := !isWireGuard(p) || isolated[p.From] || isolated[p.To]
		if needed && isBlocked(p) {
			obstacles = append(obstacles, p)
		}
	}
	return obstacles
}

// foundingMode returns the network mode of a cluster that a machine creates, or "" if that depends on a DNS name.
func (p *planner) foundingMode(founder *machine) string {
	address, err := netip.ParseAddr(founder.facts.Address)
	switch chosen := p.Config.Founding["network-mode"]; {
	case chosen != "" || err != nil:
		return chosen
	case object.IsPublic(address):
		return modeWireGuard
	}
	return modeVXLAN
}
