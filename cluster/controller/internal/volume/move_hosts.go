package volume

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// After the switch, a move must not take the silence of a node for a failure of the copy. For example, a database accepts
// writes on the copy for five seconds, and then its node is cut off. A return to the old data would lose those writes.

// returnGrace is how long a host that was lost gets to report its pods, and to stop those that were replaced.
const returnGrace = time.Minute

// isUnheard reports whether a node, which may be nil, is lost or has missed its heartbeat. The statuses of its pods may be outdated.
func isUnheard(n *object.Node) bool {
	return n != nil && (n.Status.Condition == object.NodeLost || !n.Status.SilentSince.IsZero())
}

// hosts returns the nodes on which pods may use the copy. If it is on a disk, that is the target.
func (m *mover) hosts() (nodes []*object.Node) {
	names := []string{m.move.To.OnDisk()}
	for _, p := range m.pods {
		names = append(names, p.Spec.Node)
	}
	mayRunAnywhere := m.isShared() && m.move.To.Source.Remote && m.move.Ready > 0
	if mayRunAnywhere { // a node may still run a pod that was replaced
		for n := range state.All[*object.Node](m.State, object.KindNode) {
			if n.Status.Since.After(m.move.Asked) {
				names = append(names, n.Name)
			}
		}
	}
	for _, name := range names {
		if n := m.node(name); n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// unheardHost returns the name of a host that does not answer, or "".
func (m *mover) unheardHost() string {
	for _, n := range m.hosts() {
		if isUnheard(n) {
			return n.Name
		}
	}
	return ""
}

// mayBeWritten reports whether a pod may be running on the copy.
func (m *mover) mayBeWritten() bool {
	return m.isShared() || slices.ContainsFunc(m.pods, func(p *object.Pod) bool { return p.Spec.Node != "" })
}

// lossOfTarget returns why a copy on a disk has to be given up, or "".
func (m *mover) lossOfTarget() string {
	target := m.move.To.OnDisk()
	if target == "" {
		return ""
	}
	switch n := m.node(target); {
	case n == nil:
		return "node " + target + " was removed"
	case n.Status.Condition == object.NodeLost && !m.mayBeWritten() && !m.hasNewWriter():
		return "node " + target + " does not answer"
	}
	return ""
}

// awaitHost records that the move waits for a host, and how to end that wait.
func (m *mover) awaitHost(host string) {
	result := "returns to the old data"
	if m.move.To.Source.Remote {
		result = "lets them start on another node"
	}
	m.move.Message = fmt.Sprintf("waits for node %s, which may be running the pods. If it is permanently off, this %s: %s", host, result, object.GiveUpNode(host, false))
	m.write(nil)
}

// hostWasAway reports whether a host does not answer, or has returned during the move and less than returnGrace ago.
func (m *mover) hostWasAway() bool {
	return slices.ContainsFunc(m.hosts(), func(n *object.Node) bool {
		return isUnheard(n) || n.Status.Since.After(m.move.Asked) && m.WaitsUntil(n.Status.Since.Add(returnGrace))
	})
}

// startDeadline returns until when the pods have to be ready. A host that was lost gets the whole time again.
func (m *mover) startDeadline() time.Time {
	since := m.move.Since
	for _, n := range m.hosts() {
		if n.Status.Condition == object.NodeReady && n.Status.Since.After(since) {
			since = n.Status.Since
		}
	}
	return m.StartDeadlineAfter(since, startPatience)
}
