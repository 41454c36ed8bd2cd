package machines

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// GuardFile, in the directory of the services' flags, has a machine's Guard. Its services keep the rules in place.
	GuardFile = "ports.json"
	// guardFormat is the first format whose services read that file.
	guardFormat = 6
)

// Ports are the TCP ports of a machine's services. Those of a role that it lacks are 0.
type Ports struct {
	API   uint16 `json:"api,omitempty"`
	Raft  uint16 `json:"raft,omitempty"`
	Agent uint16 `json:"agent,omitempty"`
}

// Of returns only the ports of some roles.
func (p Ports) Of(roles Roles) Ports {
	if !roles.Master {
		p.API, p.Raft = 0, 0
	}
	if !roles.Node {
		p.Agent = 0
	}
	return p
}

// List returns the ports that are set.
func (p Ports) List() []uint16 {
	return slices.DeleteFunc([]uint16{p.API, p.Raft, p.Agent}, func(port uint16) bool { return port == 0 })
}

// Guard says who may reach the ports of a machine.
type Guard struct {
	Ports   Ports                   `json:"ports"`
	Members map[string][]netip.Addr `json:"members"`
	Pods    netip.Prefix            `json:"pods"`
	APIFrom []netip.Prefix          `json:"api_from"`
}

// Sources returns the ranges that may reach one of the ports. Only members need Raft.
func (g *Guard) Sources(port uint16) (ranges []netip.Prefix) {
	for _, name := range slices.Sorted(maps.Keys(g.Members)) {
		for _, address := range g.Members[name] {
			ranges = append(ranges, netip.PrefixFrom(address, address.BitLen()))
		}
	}
	if port == g.Ports.Raft {
		return ranges
	}
	if g.Pods.IsValid() {
		ranges = append(ranges, g.Pods)
	}
	return append(ranges, g.APIFrom...)
}

func (g *Guard) equal(other *Guard) bool {
	if g == nil || other == nil {
		return g == other
	}
	sameMembers := maps.EqualFunc(g.Members, other.Members, slices.Equal)
	sameClients := g.Pods == other.Pods && slices.Equal(g.APIFrom, other.APIFrom)
	return g.Ports == other.Ports && sameMembers && sameClients
}

// guard admits the present and the future members on all machines. After removals, it shuts the former ones out.
func (p *planner) guard() {
	members := p.memberSources()
	for _, m := range p.where(func(m *machine) bool { return m.reachable }) {
		s := Step{Kind: StepGuard}
		if roles := p.guardedRoles(m); roles.Any() && p.Config.APIFrom != nil {
			s.Guard = &Guard{Ports: m.facts.Ports.Of(roles), Members: members, Pods: p.podRange(m), APIFrom: p.Config.APIFrom}
		}
		if s.Guard.equal(m.facts.Guard) {
			continue
		}
		if blank := !m.facts.Master.Joined && !m.facts.Node.Joined; blank && m.Roles.Any() {
			s.Version = p.Config.Version
		}
		p.add(m, s)
	}
}

// guardedRoles returns the roles that a machine has or gets.
func (p *planner) guardedRoles(m *machine) Roles {
	if m.lost {
		return Roles{}
	}
	has := m.memberships()
	if p.Cluster == nil {
		has = Roles{Master: m.facts.Master.Joined, Node: m.facts.Node.Joined}
	}
	return Roles{Master: has.Master || m.Roles.Master, Node: has.Node || m.Roles.Node}
}

// memberSources returns the addresses from which each member connects. One that cannot be asked keeps those it has.
func (p *planner) memberSources() map[string][]netip.Addr {
	admitted := map[string][]netip.Addr{}
	for _, m := range p.where(func(m *machine) bool { return m.facts.Guard != nil }) {
		for name, addresses := range m.facts.Guard.Members {
			admitted[name] = distinct(admitted[name], addresses)
		}
	}
	members := map[string][]netip.Addr{}
	membersUnknown := p.Cluster == nil && p.some(func(m *machine) bool { return m.facts.Master.Joined })
	if membersUnknown {
		members = admitted
	}
	for _, m := range p.where(func(m *machine) bool { return p.guardedRoles(m).Any() }) {
		addresses := distinct(m.facts.Sources, p.observedSources(m))
		if !m.reachable || membersUnknown {
			addresses = distinct(addresses, admitted[m.Name])
		}
		members[m.Name] = addresses
	}
	return members
}

// observedSources returns the addresses that the masters know for a member, which differ from its own behind NAT.
func (p *planner) observedSources(m *machine) (list []netip.Addr) {
	if address, err := netip.ParseAddr(m.memberHost()); err == nil && !m.reachable {
		list = append(list, address)
	}
	if m.node == nil || !m.node.Source.IsGlobalUnicast() {
		return list
	}
	isAdmitted := slices.ContainsFunc(p.Config.APIFrom, func(r netip.Prefix) bool { return r.Contains(m.node.Source) })
	if !isAdmitted {
		list = append(list, m.node.Source)
	}
	return list
}

func distinct(lists ...[]netip.Addr) []netip.Addr {
	all := slices.Concat(lists...)
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

func (p *planner) podRange(m *machine) netip.Prefix {
	if p.Cluster == nil && m.facts.Guard != nil {
		return m.facts.Guard.Pods
	}
	pods, _ := object.Prefix(cmp.Or(p.founding()["pods"], object.PodsDefault))
	return pods
}

// founding returns the settings of the cluster's network, or else those for a new one.
func (p *planner) founding() map[string]string {
	if p.Cluster != nil {
		return p.Cluster.Founding
	}
	return p.Config.Founding
}

// checkGuard says how to close open ports, and refuses a version that would leave them open.
func (p *planner) checkGuard() {
	format := p.formats[p.Config.Version]
	canGuard := format == 0 || format >= guardFormat
	switch wanted := p.Config.APIFrom != nil; {
	case wanted && !canGuard:
		p.refuse(nil, "Version "+p.Config.Version+" cannot guard its ports", "Raise version to a release of format %d or later, or delete api_from.", guardFormat)
	case !wanted && canGuard:
		p.plan.OpenPorts = p.plan.Machines > 0
	case p.planned(StepGuard) && len(p.plan.Unreachable) > 0:
		p.warn(nil, "Unreachable machines keep their old firewall rules", "They still admit removed members and addresses, and no new ones. Apply again as soon as these machines answer: %s.", strings.Join(p.plan.Unreachable, ", "))
	}
}
