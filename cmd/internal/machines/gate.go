package machines

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// GateAdvice is the hint for a gate that has not opened in time.
const GateAdvice = "Fix the cause, and apply again to continue. To continue although nodes or workloads are less healthy than when the first apply began, plan again with --allow-degraded."

// baseline returns the better of the current health and the baseline of an interrupted apply, whose own damage must not
// become acceptable by repeating the command.
func (p *planner) baseline(earlier Baseline) Baseline {
	var b Baseline
	for _, m := range p.machines {
		starts := m.reachable && m.Roles.Node && (m.node == nil || m.facts.Node.Running == "")
		ready := m.node != nil && m.node.Condition == object.NodeReady
		if starts || ready || slices.Contains(earlier.Nodes, m.Name) {
			b.Nodes = append(b.Nodes, m.Name)
		}
		connected := ready && m.node.Network == ""
		if starts || connected || slices.Contains(earlier.Networks, m.Name) {
			b.Networks = append(b.Networks, m.Name)
		}
	}
	before := byRef(earlier.Workloads)
	for _, w := range p.Cluster.Workloads {
		w.Ready = max(min(w.Ready, w.Desired), requiredPods(before[w.Ref], w))
		w.NoPrimary = w.NoPrimary && !needsPrimary(before[w.Ref])
		w.CatchingUp = 0
		if w.Ready > 0 {
			b.Workloads = append(b.Workloads, w)
		}
	}
	return b
}

func byRef(list []Workload) map[object.Ref]Workload {
	index := make(map[object.Ref]Workload, len(list))
	for _, w := range list {
		index[w.Ref] = w
	}
	return index
}

// requiredPods returns how many ready pods a workload needs to be as healthy as before.
func requiredPods(before, now Workload) int {
	if now.Ref.Kind == object.KindDaemonSet {
		removedNodes := max(0, before.Desired-now.Desired)
		return before.Ready - removedNodes
	}
	return min(before.Ready, now.Desired)
}

// needsPrimary reports whether the lack of a primary makes a workload less healthy than before.
func needsPrimary(before Workload) bool { return before.Ready > 0 && !before.NoPrimary }

// Waits returns what a gate of a step is waiting for. The gate is open if that is nothing. c is nil without a leader.
func (p *Plan) Waits(gate Gate, s *Step, c *Cluster) []string {
	if gate == "" {
		return nil
	}
	if c == nil {
		return []string{"the masters have no leader"}
	}
	var waits []string
	switch gate {
	case GateRemoved:
		listed := Roles{Master: c.master(s.Machine) != nil, Node: c.node(s.Machine) != nil}
		if listed.contains(s.Roles) {
			waits = append(waits, s.Roles.String()+" "+s.Machine+" is still a member")
		}
	case GateMember:
		waits = memberProblems(s, c)
	case GateMasters:
		waits = masterProblems(c)
	case GateAll:
		waits = append(masterProblems(c), p.Mark.Baseline.regressions(c)...)
	}
	return slices.DeleteFunc(waits, func(problem string) bool { return problem == "" })
}

func memberProblems(s *Step, c *Cluster) (problems []string) {
	if s.Roles.Master {
		problems = append(problems, masterProblem(cmp.Or(c.master(s.Machine), &object.Master{Name: s.Machine})))
	}
	if s.Roles.Node {
		problems = append(problems, nodeProblem(cmp.Or(c.node(s.Machine), &Node{Name: s.Machine, Silent: true})))
	}
	return problems
}

// masterProblems has no baseline: a master that was down before still counts against the majority.
func masterProblems(c *Cluster) (problems []string) {
	for i := range c.Masters {
		problems = append(problems, masterProblem(&c.Masters[i]))
	}
	return problems
}

func (b *Baseline) regressions(c *Cluster) (problems []string) {
	for _, n := range c.Nodes {
		if !n.ready() && slices.Contains(b.Nodes, n.Name) {
			problems = append(problems, nodeProblem(&n))
		} else if n.Network != "" && slices.Contains(b.Networks, n.Name) {
			problems = append(problems, "node "+n.Name+" has not passed its network test: "+n.Network)
		}
	}
	before := byRef(b.Workloads)
	for _, w := range c.Workloads {
		name := w.Ref.Namespace + "/" + w.Ref.Address()
		switch required := requiredPods(before[w.Ref], w); {
		case w.Ready < required:
			problems = append(problems, fmt.Sprintf("%s has %d of %d pods ready", name, w.Ready, required))
		case w.Ready-w.CatchingUp < required:
			problems = append(problems, name+" has a member that has not been ready for its min_ready_time")
		case w.NoPrimary && needsPrimary(before[w.Ref]):
			problems = append(problems, name+" has no primary")
		}
	}
	return problems
}

// masterProblem returns "" for a healthy master.
func masterProblem(m *object.Master) string {
	switch {
	case !m.Alive:
		return "master " + m.Name + " does not answer"
	case !m.Voter:
		return "master " + m.Name + " is still joining"
	case m.Problem != "":
		return "master " + m.Name + " has a problem: " + m.Problem
	}
	return ""
}

// nodeProblem returns "" for a ready node.
func nodeProblem(n *Node) string {
	switch {
	case !n.reports():
		return "node " + n.Name + " has not reported"
	case !n.ready():
		return "node " + n.Name + " is not ready: " + cmp.Or(n.Message, "it is starting")
	}
	return ""
}
