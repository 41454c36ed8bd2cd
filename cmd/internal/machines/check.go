package machines

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// refuse adds a refusal. With a machine, the summary continues "Machine NAME".
func (p *planner) refuse(m *machine, summary, detail string, args ...any) {
	p.plan.Refusals = append(p.plan.Refusals, diagnostic(object.SeverityError, m, summary, fmt.Sprintf(detail, args...)))
}

// warn is like refuse, for a warning.
func (p *planner) warn(m *machine, summary, detail string, args ...any) {
	p.plan.Warnings = append(p.plan.Warnings, diagnostic(object.SeverityWarning, m, summary, fmt.Sprintf(detail, args...)))
}

func diagnostic(severity object.Severity, m *machine, summary, detail string) object.Diagnostic {
	d := object.Diagnostic{Severity: severity, Summary: summary, Detail: detail}
	if m != nil {
		d.Summary = "Machine " + m.Name + " " + summary
		d.Range = m.Range
	}
	return d
}

// checkMachines makes the checks that need no leader. A machine that is not the one of its block counts as not reachable
// afterwards, so that it causes no further, misleading advice.
func (p *planner) checkMachines() {
	byBoot := map[string]string{}
	for _, m := range p.machines {
		for _, problem := range m.facts.Problems {
			p.refuse(m, "cannot be used: "+problem.Summary, "%s", problem.Remedy)
		}
		if !m.reachable {
			continue
		}
		if first, seen := byBoot[m.facts.BootID]; seen {
			p.refuse(m, "is the same server as "+first, "Correct the ssh attribute of one block, or delete it.")
			m.reachable = false
			continue
		}
		byBoot[m.facts.BootID] = m.Name
		m.reachable = p.checkIdentity(m)
	}
	p.checkNames()

	masters := p.where(func(m *machine) bool { return !m.lost && (m.Roles.Master || !m.declared && m.votes()) })
	// An apply reaches the API through a master that has a block.
	managed := slices.ContainsFunc(masters, func(m *machine) bool { return m.declared })
	if !managed && len(p.machines) > 0 {
		p.refuse(nil, "The configuration would have no master", `Add "master" to the roles of one or three machines.`)
	}
	if len(masters) == 2 {
		p.warn(nil, "Two masters tolerate no failure", "The API is unavailable while either is down. Use one or three masters.")
	}
}

// checkIdentity reports whether the server that a block leads to is blank or is the block's member.
func (p *planner) checkIdentity(m *machine) bool {
	f := &m.facts
	switch {
	case f.ClusterID == "":
		return true
	case f.ClusterID != p.plan.ClusterID:
		p.refuse(m, "belongs to another cluster", "It is in the cluster %s, not in %s. Correct its ssh attribute, or run this on the machine: sudo berth cluster leave", f.ClusterID, p.plan.ClusterID)
	case f.Name != "" && f.Name != m.Name:
		p.refuse(m, "has joined as "+f.Name, "Members cannot be renamed. Set name = %q. To change the name, first remove the machine under that name with roles = [].", f.Name)
	case differentIPs(f.Advertise, m.memberHost()):
		p.refuse(m, "is not the server that the masters know by that name", "It advertises %s, but the member is at %s. Correct its ssh attribute. If you have changed its address, restart its services.", f.Advertise, m.memberHost())
	default:
		return true
	}
	return false
}

// memberHost returns the IP address that the masters have for the machine, or "".
func (m *machine) memberHost() string {
	var address string
	if m.master != nil {
		address = m.master.API
	} else if m.node != nil {
		address = m.node.Address
	}
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return ""
	}
	return parsed.Addr().String()
}

// differentIPs is false if a host is a DNS name, since that may resolve to the other.
func differentIPs(a, b string) bool {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	return errX == nil && errY == nil && x != y
}

// checkNames checks the names in the options.
func (p *planner) checkNames() {
	declared := names(p.where(func(m *machine) bool { return m.declared }))
	requireBlock := func(flag, name string) {
		if !slices.Contains(declared, name) {
			p.refuse(nil, fmt.Sprintf("There is no machine %q for %s", name, flag), "The configuration has these machines: %s.", strings.Join(declared, ", "))
		}
	}
	for _, name := range p.Options.Reboot {
		if name != RebootAll && name != RebootNeeded && name != RebootNone {
			requireBlock("--reboot", name)
		}
	}
	for _, name := range p.Options.Replace {
		requireBlock("--replace", name)
	}
	for _, name := range p.Options.Lost {
		if p.Cluster != nil && !slices.Contains(names(p.machines), name) {
			p.warn(nil, fmt.Sprintf("There is no member %q for --lost", name), "It has already been removed, or the name is wrong.")
		}
	}
}

// checkMembers compares the blocks and machines with the members.
func (p *planner) checkMembers() {
	if p.Cluster.ID != p.plan.ClusterID {
		p.refuse(nil, "The masters belong to another cluster", "The directory is bound to the cluster %s, but they are in %s. Check the ssh attributes and the variables.", p.plan.ClusterID, p.Cluster.ID)
		return
	}
	for _, m := range p.machines {
		switch {
		case m.lost:
			p.checkLost(m)
		case !m.declared:
			p.warn(m, "is a member without a block", "It is left unchanged. To remove it, add a block with roles = []. If the server no longer exists, pass --lost %s.", m.Name)
		case m.facts.Unreachable != "":
			p.checkUnreachable(m)
		case m.reachable:
			p.checkDisk(m)
			p.checkAdvertise(m)
			p.checkMoved(m)
			p.checkNode(m)
		}
		p.warnOfHealth(m)
	}
	for _, r := range p.Cluster.Restores {
		if r.Obstacle != "" {
			p.plan.Warnings = append(p.plan.Warnings, r.Warning())
		}
	}
	p.checkFounding()
	p.checkVersion()
}

// Warning says why the volume has no data, and names the command that chooses a source.
func (r Restore) Warning() object.Diagnostic {
	advice := "Its pods start when it has its data. If berth volume list -n " + r.Ref.Namespace + " shows that it waits or fails, choose a source with:"
	if r.Obstacle != "" {
		advice = "Its pods cannot start: " + r.Obstacle + ".\nThe restore continues when you remove the cause. Otherwise, choose a source with:"
	}
	summary := "The volume " + r.Ref.Namespace + "/" + r.Ref.Name + " is not restored yet"
	return diagnostic(object.SeverityWarning, nil, summary, advice+"\n  "+object.RestoreCommand(r.Ref))
}

func (p *planner) checkLost(m *machine) {
	switch {
	case m.declared && m.facts.Unreachable == "":
		p.refuse(m, "is not lost", "It answers over SSH. To remove it, set roles = []. If it was reinstalled, pass --replace %s instead of --lost.", m.Name)
	case m.responds(m.memberships()):
		p.refuse(m, "is not lost", "It still reports to the masters. Repair its SSH access, or power it off and plan again.")
	default:
		p.checkData(m)
		if m.Roles.Any() {
			p.warn(m, "is lost, but still has a block", "After this apply, delete the block or point it at a new server.")
		}
	}
}

func (p *planner) checkUnreachable(m *machine) {
	const summary = "is unreachable"
	cause := m.facts.Unreachable
	changes := m.Roles != m.memberships() || m.replaced || slices.Contains(p.Options.Reboot, m.Name)
	switch {
	case !m.isMember() && !m.Roles.Any():
		p.warn(m, summary, "%s\nIt is not a member, so you can delete its block.", cause)
	case !m.isMember():
		p.refuse(m, summary, "%s\nCheck its ssh attribute, or delete its block.", cause)
	case changes:
		p.refuse(m, summary, "%s\nIt cannot be changed until it answers. If it is off and stays off, pass --lost %s.", cause, m.Name)
	default:
		p.plan.Unreachable = append(p.plan.Unreachable, m.Name)
		p.warn(m, summary, "%s\nDisruptive steps are deferred until it answers. If it is off and stays off, pass --lost %s.", cause, m.Name)
	}
}

// checkDisk checks that the machine has the credentials of its memberships, and no data from an earlier one.
func (p *planner) checkDisk(m *machine) {
	orphans := m.orphans()
	joinsAsNode := m.Roles.Node && (m.node == nil || orphans.Node)
	switch {
	case m.responds(orphans):
		p.refuse(m, "is blank, but a member of that name is still running",
			"To move to a new server, give it a block with a new name, and keep the old server's block with roles = []. Its volumes then move without loss. "+
				"If the old server has only just stopped, wait a minute and pass --replace %s.", m.Name)
	case orphans.Node && m.facts.HasData && len(m.volumes) > 0:
		p.refuse(m, "has lost its credentials, but still has volumes", "To keep their data, run berth cluster join on the machine with a new token, and then plan again.")
	case joinsAsNode && m.facts.HasData:
		p.refuseOldData(m)
	case orphans.Any():
		if !m.replaced {
			p.refuse(m, "is a member, but its disk is blank", "Check its ssh attribute, and that its data disk is mounted. If it was reinstalled, pass --replace %s to remove the old member and restore its volumes.", m.Name)
		} else if orphans.Node {
			p.checkData(m)
		}
	case m.replaced && m.isMember():
		p.warn(m, "needs no replacement", "It has the credentials of its member, so --replace has no effect.")
	}
}

func (p *planner) refuseOldData(m *machine) {
	p.refuse(m, "has volumes from an earlier membership", "They may have data that exists nowhere else. Copy what you need, and then run this on the machine: sudo berth cluster leave --local --roles node --destroy-data")
}

// checkData refuses to give up what may be the only copy of a volume without --destroy-data.
func (p *planner) checkData(m *machine) {
	if p.Options.DestroyData {
		return
	}
	var only []string
	for _, v := range m.volumes {
		switch name := v.Ref.Namespace + "/" + v.Ref.Name; {
		case v.OnlyCopy():
			only = append(only, name)
		case v.Unconfirmed != "":
			p.refuse(m, "may have the only copy of a volume", "No other copy of %s is confirmed: %s. Check the stores with berth backup list -n %s --volume %s, and repair them or bring the disk back. "+
				"To accept the possible loss, pass --destroy-data. The volume is then still restored if its source becomes available.", name, v.Unconfirmed, v.Ref.Namespace, v.Ref.Name)
		}
	}
	if len(only) > 0 {
		p.refuse(m, "has the only copy of a volume", "There is no backup or other copy of %s. Bring the disk back, or pass --destroy-data to give up the data.", strings.Join(only, ", "))
	}
}

func (p *planner) checkAdvertise(m *machine) {
	stays := m.isMember() && m.Roles.Any() && !m.orphans().Any()
	if !stays || m.Advertise == "" || p.movedServer() == m {
		return
	}
	current := m.facts.Advertise
	changed := current != m.Advertise
	if current == "" {
		current = m.memberHost()
		changed = differentIPs(current, m.Advertise)
	}
	if changed {
		p.refuse(m, "advertises another address", "An apply changes the address only of a cluster's single server. Set advertise = %q, or first change --advertise in the machine's /etc/berth/*.env and restart its services.", current)
	}
}

// checkNode checks a change of the roles node and ingress.
func (p *planner) checkNode(m *machine) {
	n := m.node
	if n == nil {
		return
	}
	if m.Roles.Node && !m.orphans().Node {
		if n.IngressStack != "" && n.Ingress != m.Roles.Ingress {
			p.refuse(m, "gets its ingress label from the stack "+n.IngressStack, "The next apply of that stack would undo the change. Make the roles match, or first change %s in the stack's node block.", object.LabelIngress)
		}
		return
	}
	if n.Stack != "" {
		p.warn(m, "has a node block in the stack "+n.Stack, "Its labels and taints are removed with the node. Afterwards, delete that block, or apply the stack again if the machine rejoins.")
	}
	occupied := len(m.volumes) > 0 || n.Pods > 0
	successor := p.some(func(o *machine) bool { return !o.lost && (o.Roles.Node || !o.declared && o.node != nil) })
	if occupied && !successor && !m.orphans().Node {
		p.refuse(m, "has pods or volumes, and no node would remain", `Add "node" to the roles of another machine, or destroy the workloads and their data first.`)
	}
}

// warnOfHealth reports members that run but do not work, since no step is certain to fix them.
func (p *planner) warnOfHealth(m *machine) {
	staysMaster := m.Roles.Master && m.facts.Master.Running != "" || !m.declared && !m.lost
	if m.votes() && staysMaster && masterProblem(m.master) != "" {
		p.warn(m, "has an unhealthy master", "The %s. Disruptive steps wait for all masters. See journalctl -u berth-master on the machine.", masterProblem(m.master))
	}
	if m.node != nil && m.facts.Node.Running != "" && !m.node.ready() {
		p.warn(m, "has an unhealthy node", "The %s. See berth describe node %s.", nodeProblem(m.node), m.Name)
	}
}

func (p *planner) checkFounding() {
	for _, flag := range slices.Sorted(maps.Keys(p.Config.Founding)) {
		current, known := p.Cluster.Founding[flag]
		if !known || current == p.Config.Founding[flag] {
			continue
		}
		attribute := strings.ReplaceAll(flag, "-", "_")
		p.warn(nil, "The attribute "+attribute+" applies only to a new cluster", "The cluster keeps %s. Set that value, or delete the attribute. The network of a running cluster is configured by a network block in a stack.", current)
	}
}
