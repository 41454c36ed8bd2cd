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
		if t := m.State.Template(p); t != nil && !p.IsRun() && health.Live(p) && p.Status.Ready {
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
	var stacks []string
	for _, x := range m.volumes {
		stacks = append(stacks, x.Spec.Stack)
		for _, user := range m.State.VolumeUsers(x) { // in the middle of an update, it may have no pods
			stacks = append(stacks, user.Head().Stack)
		}
	}
	for _, p := range m.pods {
		if p.Spec.Node != "" && (p.IsRun() || p.Owner.IsZero()) {
			return "waits until pod " + p.Name + " has run to its end"
		}
		stacks = append(stacks, p.Stack)
	}
	for _, stack := range stacks {
		// Its revert or its next wave may rely on the location, or replace the pods that prove the copy.
		if rev, ok := m.State.NewestRevision(stack); ok && !rev.Status.Phase.Final() {
			return fmt.Sprintf("waits until revision %d of the stack %s has ended", rev.Spec.Number, stack)
		}
	}
	for _, p := range m.pods {
		if set, ok := state.Find[*object.StatefulSet](m.State, p.Owner); ok && health.Live(p) && p.Status.Ready {
			if why := m.awaitedMember(set); why != "" {
				return why
			}
		}
	}
	if b, ok := (state.Disruptions{}).Add(m.State, m.pods...); !ok {
		return "waits for more ready pods: " + b.String()
	}
	return ""
}

// awaitedMember returns why a set cannot spare its members that mount the volumes, or "". As in a rollout,
// all others have to be ready, except those on lost nodes while a majority remains.
func (m *mover) awaitedMember(set *object.StatefulSet) string {
	ready, away := 0, 0
	for i := range set.Replicas() {
		name := object.MemberName(set.Name, i)
		p, ok := state.Find[*object.Pod](m.State, object.Ref{Kind: object.KindPod, Namespace: set.Namespace, Name: name})
		switch {
		case ok && slices.Contains(m.pods, p):
		case ok && health.Live(p) && p.Status.Ready && !IsAboutToStop(m.State, p):
			ready++
		case slices.Contains(set.Status.Away, name):
			away++
		default:
			return "waits until " + name + " is ready: the members of a set stop one at a time"
		}
	}
	if away > 0 && 2*ready <= set.Replicas() && 2*(ready+1) > set.Replicas() {
		return fmt.Sprintf("waits until %s is back: the pause would leave no majority of %s ready", set.Status.Away[0], set.Ref().Address())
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

// IsPausing reports whether a move is about to stop a pod, or waits for it to work on the copy.
func IsPausing(v *state.Snapshot, p *object.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(mount object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, mount.Ref(p.Namespace))
		return ok && (x.Spec.Move.Halts() || x.Spec.Move.Switched())
	})
}

// IsAboutToStop reports whether a move or the task of a volume stops a pod, which may still be ready.
func IsAboutToStop(v *state.Snapshot, p *object.Pod) bool {
	return IsPausing(v, p) || slices.ContainsFunc(p.Spec.Volumes, func(mount object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, mount.Ref(p.Namespace))
		return ok && x.Resting() && x.Spec.Task.Disturbs(&mount)
	})
}
