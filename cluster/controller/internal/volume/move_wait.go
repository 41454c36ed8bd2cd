package volume

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// awaitedTurn returns what a queued move waits for, or "". The moves from one node take turns, so that they
// do not prolong each other's pauses. One that waits for something else lets the next begin.
func (m *mover) awaitedTurn() (wait object.Wait, message string) {
	for _, x := range m.volumes {
		if x.HasTask() {
			return object.WaitVolume, fmt.Sprintf("waits until the task of %s is done: %s", x.Ref().Address(), x.Spec.Task.Do)
		}
	}
	first := m.volumes[0]
	for x := range m.State.MovingVolumes() {
		other := x.Spec.Move
		if other.ID == m.move.ID || other.From.Node != m.move.From.Node || other.With[0] != x.Name {
			continue
		}
		earlier := cmp.Or(other.Asked.Compare(m.move.Asked), x.Ref().Compare(first.Ref())) < 0
		switch other.Phase {
		case object.MoveQueued:
			if earlier && (other.Message == "" || other.Wait == object.WaitTurn) {
				return object.WaitTurn, awaitsTurn
			}
		case object.MoveCopying, object.MoveStopping, object.MoveFinishing:
			if other.Message == "" {
				return object.WaitTurn, awaitsTurn
			}
		}
	}
	return "", ""
}

// awaitsTurn does not name the other volume, which may belong to another team.
const awaitsTurn = "waits for another move from the same node"

// awaitImages requests the images of the ready pods where they will run after the move.
func (m *mover) awaitImages() reconcile.ImageWait {
	var successors []reconcile.Successor
	patience := time.Duration(0)
	for _, p := range m.pods {
		if t := m.State.Template(p); t != nil && !p.IsRun() && isReady(p) {
			s := reconcile.SuccessorOf(m.State, p, t)
			s.Node = m.move.To.OnDisk()
			successors, patience = append(successors, s), max(patience, health.ProgressDeadline(s.Workload))
		}
	}
	return m.AwaitImages(m.volumes[0].Ref(), patience, successors...)
}

// awaitedPause returns why the pods must not be stopped yet, or "".
func (m *mover) awaitedPause() string {
	if n := m.node(m.move.To.Node); n.Status.Condition != object.NodeReady {
		return "waits until node " + n.Name + " is ready"
	}
	for _, p := range m.pods {
		if p.Spec.Node != "" && (p.IsRun() || p.Owner.IsZero()) {
			return "waits until pod " + p.Name + " has run to completion"
		}
	}
	if why := AwaitedStop(m.State, m.volumes, m.pods); why != "" { // a user may have to act on this, so it comes first
		return why
	}
	if p := m.awaitedReplica(); p != nil {
		return "waits until " + p.Name + " has moved: the primary of a set moves last"
	}
	return ""
}

// awaitedStart names a pod whose restarts keep the move from ending, or returns "".
func (m *mover) awaitedStart() string {
	for _, p := range m.pods {
		if !p.IsRun() && health.MaxRestarts(p) > 0 {
			return fmt.Sprintf("waits up to %s until pod %s stops restarting. See: berth logs -n %s %[2]s", object.Duration(startPatience), p.Name, p.Namespace)
		}
	}
	return ""
}

// IsMoving reports whether a volume of a pod has a move that has not ended.
func IsMoving(v *state.Snapshot, p *object.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(mount object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, mount.Ref(p.Namespace))
		return ok && x.Moving()
	})
}
