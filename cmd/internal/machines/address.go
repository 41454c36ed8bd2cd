package machines

import "cmp"

// movedServer returns the cluster's only member if it has to advertise another address, or nil.
func (p *planner) movedServer() *machine {
	members := p.where((*machine).isMember)
	if len(members) != 1 {
		return nil
	}
	m := members[0]
	if !m.reachable || m.facts.Advertise == "" || m.newAddress() == m.facts.Advertise {
		return nil
	}
	return m
}

func (m *machine) newAddress() string { return cmp.Or(m.Advertise, m.facts.MovedTo, m.facts.Advertise) }

// readdress is a plan of its own, because all other steps depend on the address.
func (p *planner) readdress(m *machine) {
	p.add(m, Step{Kind: StepReaddress, Roles: m.memberships(), FromAddress: m.facts.Advertise, Address: m.newAddress(), After: GateMember, Impact: Impact{API: true}})
	p.plan.Partial = true
}

// checkMoved warns if the only master of several machines advertises an address that it has lost.
func (p *planner) checkMoved(m *machine) {
	if m.facts.MovedTo != "" && p.movedServer() == nil {
		p.warn(m, "no longer has the address "+m.facts.Advertise, `Its address is now %s. See "Changing addresses" in the recovery guide.`, m.facts.MovedTo)
	}
}

// awaitDNS lets visitors leave the ingress nodes that are withdrawn, provided that another one remains.
func (p *planner) awaitDNS() {
	remains := p.some(func(m *machine) bool { return m.memberships().Ingress && !m.leaves(ingressRole) })
	if len(p.Cluster.Sites) == 0 || !remains {
		return
	}
	for _, m := range p.where(func(m *machine) bool { return m.leaves(ingressRole) && m.node.ready() }) {
		p.add(m, Step{Kind: StepAwaitDNS, Sites: p.Cluster.Sites})
	}
}
