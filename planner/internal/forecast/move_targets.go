package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
)

// targets chooses where volumes move to, with the filters and scores of the scheduler.
type targets struct {
	v     *state.Snapshot
	mover *scheduler.Mover
}

// MovesOfVolume returns the moves that take a volume to a node, a class or both. Either may be empty.
// There are none if the volume is there already.
func MovesOfVolume(v *state.Snapshot, ref object.Ref, node, class string) ([]object.PlannedMove, *object.Error) {
	refuse := func(code object.Code, hint, format string, args ...any) ([]object.PlannedMove, *object.Error) {
		return nil, &object.Error{Code: code, Ref: ref, Message: fmt.Sprintf(format, args...), Hint: hint}
	}
	x, ok := state.Find[*object.PersistentVolume](v, ref)
	if !ok {
		return refuse(object.CodeNotFound, "To see the volumes: berth volume list", "does not exist")
	}
	if x.Moving() {
		return nil, object.AlreadyMoving(x)
	}
	newClass := class != "" && class != object.ClassName(x.Spec.Class)
	if !newClass && !x.Destroyed() && (node == "" && class != "" || node != "" && node == x.OnDisk()) {
		return nil, nil
	}
	if why := v.Immovable(x); why != "" {
		return refuse(object.CodeInvalid, "", "cannot move: %s", why)
	}
	if _, ok := v.Get(object.Ref{Kind: object.KindNode, Name: node}); node != "" && !ok {
		return refuse(object.CodeNotFound, "To see the nodes: berth node list", "cannot move to the node %q, which does not exist", node)
	}
	spec, ok := classSpec(v, cmp.Or(class, x.Spec.Class))
	if !ok {
		return refuse(object.CodeNotFound, "Declare a volume_class block and apply it first.", "cannot move to the class %q, which does not exist", cmp.Or(class, x.Spec.Class))
	}
	switch {
	case !newClass && x.OnDisk() == "":
		return refuse(object.CodeInvalid, "To move it to other storage, use --class.", "is on network storage, which every node reaches")
	case spec.Everywhere() && node != "":
		return refuse(object.CodeInvalid, "Leave --to out.", "cannot move to a node, because the class %s is network storage", cmp.Or(class, x.Spec.Class))
	}
	group := v.MountedWith(x)
	if node == "" && newClass && (x.OnDisk() != "" || spec.Everywhere()) {
		node = x.Spec.Node
	}
	if at := slices.IndexFunc(group, func(y *object.PersistentVolume) bool { return y != x }); at >= 0 && x.OnDisk() == "" && !spec.Everywhere() {
		if with := group[at]; cmp.Or(node, with.OnDisk()) != with.OnDisk() {
			return refuse(object.CodeInvalid, "", "can move only to %s, because a pod mounts it together with %s", with.OnDisk(), with.Ref().Address())
		}
		node = group[at].OnDisk()
	}
	if node == x.Spec.Node || x.OnDisk() == "" {
		group = []*object.PersistentVolume{x} // the others can stay where they are
	}
	classes := map[string]string{}
	if newClass {
		classes[x.Name] = class
	}
	if node == "" && x.OnDisk() == "" { // its pods stay where they run, if that node fits
		pods := v.PodsUsing(group)
		runsPod := func(n string) bool {
			return slices.ContainsFunc(pods, func(p *object.Pod) bool { return p.Spec.Node == n })
		}
		if moves, e := (targets{v, scheduler.NewMover(v)}).choose(group, classes, runsPod); e == nil {
			return moves, nil
		}
	}
	t := targets{v, scheduler.NewMover(v)}
	moves, e := t.choose(group, classes, func(n string) bool { return n == node || node == "" && n != x.OnDisk() })
	if e != nil {
		return refuse(e.Code, e.Hint, "cannot move: %s", e.Message)
	}
	return moves, nil
}

// MovesOfDrain returns the moves of the volumes on some nodes, and a warning for each volume that has to stay.
func MovesOfDrain(v *state.Snapshot, nodes []object.Ref) (moves []object.PlannedMove, warnings object.Diagnostics) {
	t := targets{v, scheduler.NewMover(v)}
	seen := map[object.Ref]bool{}
	for _, n := range nodes {
		for x := range v.VolumesOf(n) {
			if x.OnDisk() == "" || x.GoesWithNode() || x.Moving() || seen[x.Ref()] {
				continue
			}
			group := v.MountedWith(x)
			for _, y := range group {
				seen[y.Ref()] = true
			}
			chosen, e := t.choose(group, nil, func(n string) bool { return !slices.Contains(nodes, object.Ref{Kind: object.KindNode, Name: n}) })
			if moves = append(moves, chosen...); e != nil {
				warnings = append(warnings, object.Diagnostic{
					Severity: object.SeverityWarning,
					Summary:  "Volume stays on its node", // Clients of format 5 compare this text.
					Address:  x.Ref().Address(),
					Detail:   fmt.Sprintf("%s cannot leave %s: %s.", x.Ref(), n.Name, e.Message),
				})
			}
		}
	}
	return moves, warnings
}

// UnfitMove returns why the planned moves do not fit their targets any more, or "".
func UnfitMove(v *state.Snapshot, moves []object.PlannedMove) string {
	mover := scheduler.NewMover(v)
	for len(moves) > 0 {
		n := min(max(len(moves[0].With), 1), len(moves))
		var moved []*object.PersistentVolume
		for _, m := range moves[:n] {
			if x, ok := state.Find[*object.PersistentVolume](v, m.Volume); ok {
				moved = append(moved, movedTo(x, m.To))
			}
		}
		if node := moves[0].To.Node; len(moved) > 0 {
			if _, why := mover.Choose(moved, func(n string) bool { return n == node }); why != "" {
				return moves[0].Volume.String() + " does not fit on " + why
			}
		}
		moves = moves[n:]
	}
	return ""
}

// choose returns the moves of volumes that go to one node. classes has the new classes, by the volumes' names.
func (t targets) choose(group []*object.PersistentVolume, classes map[string]string, allowed func(string) bool) ([]object.PlannedMove, *object.Error) {
	var names []string
	var moves []object.PlannedMove
	var moved []*object.PersistentVolume
	for _, x := range group {
		to, why := t.location(x, classes[x.Name])
		if why == "" && x.Spec.Node != group[0].Spec.Node {
			why = "it is not on the same node as " + group[0].Ref().Address()
		}
		if why != "" && len(group) > 1 {
			why = fmt.Sprintf("volumes that are mounted together move together, and %s cannot: %s", x.Ref().Address(), why)
		}
		if why != "" {
			return nil, &object.Error{Code: object.CodeInvalid, Message: why}
		}
		names, moved = append(names, x.Name), append(moved, movedTo(x, to))
		moves = append(moves, object.PlannedMove{Volume: x.Ref(), To: to})
	}
	node, why := t.mover.Choose(moved, allowed)
	if why != "" {
		if len(names) > 1 {
			why += "; these volumes move together: " + strings.Join(names, ", ")
		}
		return nil, &object.Error{Code: object.CodeUnplaceable, Message: "no target fits (" + why + ")"}
	}
	for i := range moves {
		moves[i].To.Node, moves[i].With = node, names
	}
	return moves, nil
}

// location returns the class and the source that a volume gets by a move, or why it cannot move.
func (t targets) location(x *object.PersistentVolume, newClass string) (to object.VolumeLocation, why string) {
	if to.Class = cmp.Or(newClass, x.Spec.Class); newClass == object.DefaultClass {
		to.Class = "" // as a configuration usually writes it
	}
	spec, known := classSpec(t.v, to.Class)
	source, exists := state.Find[*object.Node](t.v, object.Ref{Kind: object.KindNode, Name: x.Spec.Node})
	switch why := t.v.Immovable(x); {
	case why != "":
		return to, why
	case x.Moving():
		return to, "it is being moved already"
	case !known:
		return to, "its class " + to.Class + " does not exist"
	case newClass == "" && spec.Everywhere():
		return to, "it is on a node's disk, and its class " + object.ClassName(to.Class) + " is network storage"
	case !exists || source.Status.Condition == object.NodeLost:
		return to, "its node " + x.Spec.Node + " does not answer"
	case source.Format() < object.VolumeMovesSince:
		return to, "its node " + x.Spec.Node + " runs an older release, which cannot move volumes"
	case spec.Enforce && x.Status.Data.Used > x.Spec.Size:
		return to, fmt.Sprintf("it holds %s, and the class %s enforces its size of %s", x.Status.Data.Used.Human(), object.ClassName(to.Class), x.Spec.Size.Human())
	}
	to.Source = spec.NewSource(x.Namespace + "." + x.Name + "." + object.Digest([]any{x.Spec.Source.ID, x.Version, x.ChangedAt.UTC(), t.v.Index()}))
	to.Source.Origin, to.Source.Epoch = x.Spec.Source.DataID(), x.Spec.Source.Epoch+1
	to.Source.Restored, to.Source.Rejoin = x.Spec.Source.Restored, x.Spec.Source.Rejoin
	return to, ""
}

// movedTo returns a volume with the class and the source of a location.
func movedTo(x *object.PersistentVolume, to object.VolumeLocation) *object.PersistentVolume {
	after := x.Clone().(*object.PersistentVolume)
	if x.OnDisk() == "" {
		after.Spec.Node = "" // its pods have to fit on every target
	}
	after.Spec.Class, after.Spec.Source = to.Class, to.Source
	return after
}

func classSpec(v *state.Snapshot, name string) (spec object.VolumeClassSpec, exists bool) {
	if c, ok := state.Find[*object.VolumeClass](v, object.Ref{Kind: object.KindVolumeClass, Name: object.ClassName(name)}); ok {
		return c.Spec, true
	}
	return spec, object.ClassName(name) == object.DefaultClass
}
