package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Mover chooses the targets of volumes that move. Each choice takes room from the later ones. Only one
// goroutine at a time may use it.
type Mover struct {
	v      *state.Snapshot
	kernel *kernel
	disks  *volumeState
}

// NewMover returns a mover for a snapshot.
func NewMover(v *state.Snapshot) *Mover {
	s := New()
	s.sync(v)
	s.reserve(v)
	return &Mover{v: v, kernel: s.kernel, disks: newVolumeState(v, &s.running)}
}

// Choose returns the best of the allowed nodes for volumes that move together, or why none fits. The volumes
// are given as they will be, with their new classes and sources, and with the node that they have now.
func (m *Mover) Choose(volumes []*object.PersistentVolume, allowed func(node string) bool) (node, why string) {
	var classes []*class
	if !volumes[0].Spec.Source.Remote { // otherwise the pods can go to any node
		for _, p := range m.v.PodsUsing(volumes) {
			if t := m.v.Template(p); t != nil && !p.IsRun() && !p.Spec.Stop {
				classes = append(classes, m.kernel.class(p, t))
				if at := m.kernel.nodeIndex(p.Spec.Node); at >= 0 { // its place does not count against the new one
					m.kernel.unbind(classes[len(classes)-1], at)
				}
			}
		}
	}
	var users []object.Object
	for _, x := range volumes {
		if !x.Spec.Source.Remote {
			users = append(users, m.v.VolumeUsers(x)...)
		}
	}
	best, high := int32(-1), int64(none)
	var reasons []string
	for i := range m.kernel.nodes {
		n := m.kernel.nodes[i].obj
		if !allowed(n.Name) {
			continue
		}
		score, unfit := m.evaluate(int32(i), volumes, users, classes)
		if unfit != "" {
			reasons = append(reasons, n.Name+": "+unfit)
		} else if best < 0 || score > high {
			best, high = int32(i), score
		}
	}
	if best < 0 {
		const most = 5
		if len(reasons) > most {
			reasons = append(reasons[:most], fmt.Sprintf("and %d more nodes", len(reasons)-most))
		}
		return "", cmp.Or(strings.Join(reasons, "; "), "the cluster has no other node")
	}
	node = m.kernel.nodes[best].obj.Name
	for _, c := range classes {
		m.kernel.bind(c, best)
	}
	for _, x := range volumes {
		m.disks.takeRoom(roomOf(x, node), x.Spec.Size)
	}
	return node, ""
}

// evaluate returns the score of a node as the target of volumes, or why it cannot be one.
func (m *Mover) evaluate(at int32, volumes []*object.PersistentVolume, users []object.Object, classes []*class) (score int64, unfit string) {
	k := m.kernel
	n := k.nodes[at].obj
	stays := n.Name == volumes[0].OnDisk() // only the class changes
	switch {
	case n.Status.Condition != object.NodeReady:
		return 0, "node not ready"
	case n.Format() < object.VolumeMovesSince:
		return 0, "it runs an older release, which cannot move volumes"
	case n.Spec.Unschedulable && !stays && !volumes[0].Spec.Source.Remote:
		return 0, "node cordoned"
	}
	need := map[roomKey]object.Bytes{}
	for _, x := range volumes {
		need[roomOf(x, n.Name)] += max(x.Spec.Size, x.Status.Data.Total()) // a size is not always enforced
	}
	if lacks := m.disks.lackOfRoom(n, "it", need); lacks != "" || stays {
		return 0, lacks
	}
	for _, c := range classes {
		points := k.total(c, at)
		if points == none {
			return 0, k.rejectionOf(c, at).String()
		}
		score += points
		k.bind(c, at)
		defer k.unbind(c, at)
	}
	for _, user := range users { // these include jobs and other workloads that have no pods now
		t, asks := object.TemplateOf(user), state.Usage{Pods: 1}
		if asks.CPU, asks.Memory = t.Asks(); !t.NodeFilter(user.Ref().Kind)(n) || !holds(n, state.Usage{}, asks) {
			return 0, user.Ref().Address() + " mounts the data and cannot run there"
		}
	}
	return score, ""
}

// reserveForMoves takes the room for the pods of moving volumes on the node that does not have the
// volume now: on the target before the switch, and on the source for a return. A shared volume has no writer for
// which its present node keeps room, so each of its paused pods gets a reservation there.
func (s *Scheduler) reserveForMoves(v *state.Snapshot, reserved map[object.Ref]*reservation) {
	for x := range v.MovingVolumes() {
		for p := range v.PodsMounting(x.Ref()) {
			paused := x.Spec.Shared && p.Spec.Node == "" && p.Status.Reason != object.ReasonUnplaceable
			if n := s.kernel.nodeIndex(x.OnDisk()); paused && n >= 0 && reserved[p.Ref()] == nil {
				room := &object.Pod{Meta: object.Meta{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}, Spec: object.PodSpec{CPU: p.Spec.CPU, Memory: p.Spec.Memory}}
				reserved[p.Ref()] = &reservation{class: s.kernel.class(room, reservedTemplate), node: n}
				s.kernel.bind(reserved[p.Ref()].class, n)
			}
		}
		m := x.Spec.Move
		node := m.Spare().OnDisk()
		n := s.kernel.nodeIndex(node)
		if n < 0 || node == x.Spec.Node || slices.Index(m.With, x.Name) != 0 || m.CPU == 0 && m.Memory == 0 {
			continue
		}
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: x.Namespace, Name: x.Name}}
		p.Spec.CPU, p.Spec.Memory = m.CPU, m.Memory
		s.kernel.bind(s.kernel.class(p, reservedTemplate), n)
	}
}
