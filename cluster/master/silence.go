package master

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// silenceSince is the format that introduced NodeStatus.SilentSince.
const silenceSince = 5

// silenceLimits say what follows from the silence of a node.
type silenceLimits struct {
	heartbeat time.Duration
	timeout   time.Duration
	suspects  bool // all masters can store NodeStatus.SilentSince
}

// suspicion returns the silence after which traffic avoids a node.
func (l silenceLimits) suspicion() time.Duration {
	const lateness = timing.Suspicion - timing.Heartbeat
	return min(l.heartbeat+lateness, l.timeout*2/3)
}

// silentNode is a node whose heartbeat is overdue, and which is not lost yet.
type silentNode struct {
	*object.Node
	since time.Time
}

// conditionChanges returns the changes of nodes that follow from their heartbeats. A silent node first gets
// SilentSince and later becomes lost. Silence counts from since at the earliest, which is when this master began to
// receive reports. The other conditions are up to the nodes themselves.
func (b *heartbeats) conditionChanges(v *state.Snapshot, now, since time.Time, limits silenceLimits) []object.Changeset {
	b.mu.Lock()
	defer b.mu.Unlock()
	var changes []object.Changeset
	var silent []silentNode
	var reporting []*object.Node
	for n := range state.All[*object.Node](v, object.KindNode) {
		heard := b.heard[n.Name].at
		last := latest(heard, since, n.CreatedAt)
		switch {
		case n.Status.Resync != "":
			// After a recovery it keeps its pods, however late it reports.
		case n.Status.Condition == object.NodeLost:
			if heard.After(n.Status.Since) && now.Sub(last) <= limits.timeout {
				changes = append(changes, markReturned(v, n, now))
			}
		case now.Sub(last) > limits.suspicion():
			silent = append(silent, silentNode{n, last})
		default:
			reporting = append(reporting, n)
		}
	}

	suspicion := limits.suspicion()
	if isMassSilence(silent, reporting) {
		suspicion = limits.timeout
		b.massSilence = now
	}
	timeout := b.currentTimeout(silent, now, limits)
	for _, n := range silent {
		silence := now.Sub(n.since)
		// A node becomes lost only after it has SilentSince. Each report then writes the node, so it either conflicts
		// with the loss or ends it. Leases rely on that.
		unmarked := limits.suspects && n.Status.SilentSince.IsZero()
		switch {
		case unmarked && silence > suspicion:
			changes = append(changes, markSilent(n, now))
		case !unmarked && silence > timeout:
			changes = append(changes, markLost(n, timeout, now))
		}
	}
	return changes
}

// currentTimeout returns the silence after which nodes are lost in this pass.
func (b *heartbeats) currentTimeout(silent []silentNode, now time.Time, limits silenceLimits) time.Duration {
	timeout := limits.timeout
	if now.Sub(b.massSilence) < limits.timeout/2 { // the nodes do not all return at the same moment
		timeout *= timing.MassSilenceFactor
	}
	if timeout < 4*limits.heartbeat {
		return timeout // the rule below would include nodes that are merely late
	}
	// Nodes that failed at the same time are lost together. Otherwise one would get the pods of the other.
	for _, n := range silent {
		if now.Sub(n.since) > timeout {
			return timeout - limits.heartbeat
		}
	}
	return timeout
}

// isMassSilence reports whether so many nodes are silent that the fault is probably with the masters or their network.
// That is not assumed for a single zone, or for nodes that the remaining nodes cannot reach either.
func isMassSilence(silent []silentNode, reporting []*object.Node) bool {
	most := max(2, (len(silent)+len(reporting))/2+1)
	if len(silent) < most || isOneZone(silent, reporting) {
		return false
	}
	unreachable := map[string]bool{}
	for _, n := range reporting {
		for name := range strings.SplitSeq(n.Status.Network.Unreachable, ",") {
			unreachable[name] = true
		}
	}
	unexplained := 0
	for _, n := range silent {
		if !unreachable[n.Name] {
			unexplained++
		}
	}
	return unexplained >= most
}

// isOneZone reports whether all silent nodes are in one zone, while a node of another zone reports.
func isOneZone(silent []silentNode, reporting []*object.Node) bool {
	zone := silent[0].Labels["zone"]
	for _, n := range silent {
		if n.Labels["zone"] != zone {
			return false
		}
	}
	for _, n := range reporting {
		if n.Labels["zone"] != zone {
			return true
		}
	}
	return false
}

func markSilent(n silentNode, now time.Time) object.Changeset {
	status := n.Status
	status.SilentSince = n.since
	return changeNode(n.Node, &status, "silent", now)
}

func markLost(n silentNode, timeout time.Duration, now time.Time) object.Changeset {
	status := n.Status
	status.Condition = object.NodeLost
	status.Since = now
	status.Message = fmt.Sprintf("silent for more than %s", object.Duration(timeout))
	if !status.SilentSince.IsZero() {
		status.SilentSince = n.since // a report may have arrived while the first value was being written
	}
	return changeNode(n.Node, &status, "lost", now)
}

func markReturned(v *state.Snapshot, n *object.Node, now time.Time) object.Changeset {
	status := n.Status
	status.Condition = object.NodeReady
	status.Since = now
	status.Message = ""
	status.SilentSince = time.Time{}
	c := changeNode(n, &status, "ready", now)
	state.Tell(v, &c, n.Ref(), object.EventSpec{Level: "info", Reason: "node_ready", Message: "it reports again", Source: "master", Last: now})
	return c
}

func changeNode(n *object.Node, status *object.NodeStatus, becomes string, now time.Time) object.Changeset {
	c := object.Changeset{Author: "master", Reason: fmt.Sprintf("node %s is %s", n.Name, becomes), Time: now}
	c.SetStatus(n, status)
	return c
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
