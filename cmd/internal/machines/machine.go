package machines

import (
	"cmp"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// The roles that have a service and a membership.
var (
	masterRole   = Roles{Master: true}
	nodeRole     = Roles{Node: true}
	serviceRoles = []Roles{masterRole, nodeRole}
)

func (r Roles) without(other Roles) Roles {
	return Roles{Master: r.Master && !other.Master, Node: r.Node && !other.Node, Ingress: r.Ingress && !other.Ingress}
}

func (r Roles) contains(other Roles) bool { return !other.without(r).Any() }

// machine combines what the configuration, the masters and the machine say about one name. It is a copy, which
// [planner.add] updates to the state after the steps so far.
type machine struct {
	Machine
	declared       bool // it has a block
	reachable      bool // its facts are complete
	lost, replaced bool // named by --lost or --replace

	facts   Facts
	master  *object.Master
	node    *Node
	volumes []Volume
	marked  bool
	restore Scheduling // set while an apply keeps the node cordoned
}

// combine returns the blocks and the members without a block, sorted by name.
func combine(in Input) []*machine {
	byName := map[string]*machine{}
	named := func(name string) *machine {
		if byName[name] == nil {
			byName[name] = &machine{
				Machine:  Machine{Name: name},
				lost:     slices.Contains(in.Options.Lost, name),
				replaced: slices.Contains(in.Options.Replace, name),
			}
		}
		return byName[name]
	}
	for _, block := range in.Config.Machines {
		facts, found := in.Facts[block.Name]
		if !found {
			facts.Unreachable = "no answer"
		}
		m := named(block.Name)
		m.Machine, m.facts, m.declared = block, facts, true
		m.reachable = facts.Unreachable == "" && len(facts.Problems) == 0
		if facts.Mark != nil {
			m.marked, m.restore = true, facts.Mark.Restore
		}
	}
	if c := in.Cluster; c != nil {
		for _, master := range c.Masters {
			named(master.Name).master = &master
		}
		for _, node := range c.Nodes {
			named(node.Name).node = &node
		}
		for _, v := range c.Volumes {
			if m := byName[v.Node]; m != nil {
				m.volumes = append(m.volumes, v)
			}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *machine) int { return cmp.Compare(a.Name, b.Name) })
}

// memberships returns the roles that the masters list for the machine.
func (m *machine) memberships() Roles {
	return Roles{Master: m.master != nil, Node: m.node != nil, Ingress: m.node != nil && m.node.Ingress}
}

func (m *machine) isMember() bool { return m.memberships().Any() }

func (m *machine) votes() bool { return m.master != nil && m.master.Voter }

// leaves reports whether the machine has a role that its block lacks.
func (m *machine) leaves(role Roles) bool {
	return m.reachable && m.memberships().contains(role) && !m.Roles.contains(role)
}

// orphans returns the memberships whose credentials the machine does not have. A master that never voted does not count.
func (m *machine) orphans() Roles {
	return Roles{Master: m.votes() && !m.facts.Master.Joined, Node: m.node != nil && !m.facts.Node.Joined}
}

// givenUp returns the memberships that --lost or --replace removes.
func (m *machine) givenUp() Roles {
	switch {
	case m.lost:
		return m.memberships()
	case m.replaced && m.reachable:
		return m.orphans()
	}
	return Roles{}
}

// responds reports whether the masters hear from one of these roles.
func (m *machine) responds(r Roles) bool {
	return r.Master && m.master.Alive || r.Node && m.node.reports()
}

func (m *machine) service(role Roles) *Service {
	if role.Master {
		return &m.facts.Master
	}
	return &m.facts.Node
}

// newFlags returns the flags to write for a service, or nil if it keeps its flags.
func (m *machine) newFlags(role Roles) []string {
	desired := m.NodeFlags
	if role.Master {
		desired = m.MasterFlags
	}
	if desired == nil && m.service(role).Declared {
		desired = []string{} // deleting the attribute undoes it
	}
	pointless := !m.Roles.contains(role) && !m.service(role).Failed // the service runs only until its removal
	if pointless || slices.Equal(desired, m.service(role).Flags) {
		return nil
	}
	return desired
}

// masterVersion returns the version that the master runs or would start with, or "" if that is unknown.
func (m *machine) masterVersion() string { return cmp.Or(m.facts.Master.Running, m.facts.Installed) }

// midDrain reports whether an apply has begun to drain the node.
func (m *machine) midDrain() bool {
	return m.restore != "" && m.node != nil && m.node.Scheduling == Drained
}

// acceptsPods reports whether the node can take the pods of another one, at the latest when the apply uncordons it.
func (m *machine) acceptsPods() bool {
	return m.node != nil && m.node.ready() && cmp.Or(m.restore, m.node.Scheduling) == Schedulable
}

// assume updates the machine to its state after a step.
func (m *machine) assume(s Step) {
	m.facts.Installed = cmp.Or(s.Version, m.facts.Installed)
	switch s.Kind {
	case StepGuard:
		m.facts.Guard = s.Guard
	case StepCreate, StepJoin, StepRecover:
		if s.Kind == StepRecover {
			m.facts.Recovery = RecoveredMaster
		}
		if s.Roles.Master {
			m.master = &object.Master{Name: m.Name, Voter: true, Alive: true}
			m.facts.Master = Service{Configured: true, Joined: true, Running: s.Version, Flags: m.MasterFlags}
		}
		if s.Roles.Node {
			m.node = &Node{Name: m.Name, Condition: object.NodeReady, Scheduling: Schedulable, Ingress: s.Roles.Ingress}
			m.facts.Node = Service{Configured: true, Joined: true, Running: s.Version, Flags: m.NodeFlags}
		}
	case StepStart, StepRestart:
		service := m.service(s.Roles)
		service.Running, service.Stale = m.facts.Installed, false
		if s.Flags != nil {
			service.Flags = s.Flags
		}
		if s.Roles.Master && m.master != nil {
			m.master.Alive = true
		}
		if s.Roles.Node && s.After == GateMember {
			m.node.Condition, m.node.Silent = object.NodeReady, false
		}
	case StepIngress:
		m.node.Ingress = s.Roles.Ingress
	case StepCordon:
		m.restore = cmp.Or(m.restore, m.node.Scheduling)
		m.node.Scheduling = Cordoned
	case StepDrain:
		m.restore = cmp.Or(m.restore, m.node.Scheduling)
		m.node.Scheduling = Drained
	case StepUncordon:
		if m.node != nil {
			m.node.Scheduling = m.restore
		}
		m.restore = ""
	case StepRemove:
		if s.Roles.Master {
			m.master = nil
		} else {
			m.node, m.volumes = nil, nil
		}
	case StepLeave:
		*m.service(s.Roles) = Service{}
	}
}

func names(list []*machine) (out []string) {
	for _, m := range list {
		out = append(out, m.Name)
	}
	return out
}
