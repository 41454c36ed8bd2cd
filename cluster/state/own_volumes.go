package state

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// ownMark returns a mark of the volumes that were created for the pods of a workload. Such marks differ
// only in the name, so those with a common beginning are adjacent in the index.
func ownMark(of object.Ref, what, value string) object.Ref {
	return object.Ref{Kind: object.KindVolume, Name: of.Name + "\x00" + of.Namespace + "\x00" + string(of.Kind) + "\x00" + what + "\x00" + value}
}

func sizeMark(of object.Ref, as string, size object.Bytes) object.Ref {
	return ownMark(of, "size", as+"\x00"+strconv.FormatInt(int64(size), 10))
}

// marksOfOwnVolume returns the marks of a volume that was created for a pod of a workload.
func marksOfOwnVolume(x *object.PersistentVolume) []object.Ref {
	of := x.Spec.Of
	marks := []object.Ref{of, sizeMark(of, x.Spec.As, x.Spec.Size)}
	if of.Kind.PerNode() {
		marks = append(marks, ownMark(of, "node", x.Spec.Node))
	} else {
		marks = append(marks, ownMark(of, "member", strconv.Itoa(x.Spec.Member)))
	}
	if x.Spec.LeftClass != "" {
		marks = append(marks, ownMark(of, "reclassed", ""))
	}
	return marks
}

// growthMarkOf returns the mark of a workload's volume that its node has yet to enlarge, or the zero ref.
func growthMarkOf(o object.Object) object.Ref {
	if x, ok := o.(*object.PersistentVolume); ok && !x.Spec.Of.IsZero() {
		if growing, _ := x.Growing(); growing {
			return ownMark(x.Spec.Of, "growing", "")
		}
	}
	return object.Ref{}
}

// VolumesOfMember yields the volumes that were created for a member of a stateful set, ordered by name.
func (v *Snapshot) VolumesOfMember(set object.Ref, number int) iter.Seq[*object.PersistentVolume] {
	return v.VolumesOf(ownMark(set, "member", strconv.Itoa(number)))
}

// VolumesOfDaemon yields the volumes that a daemon set has on a node, ordered by name.
func (v *Snapshot) VolumesOfDaemon(set object.Ref, node string) iter.Seq[*object.PersistentVolume] {
	return v.VolumesOf(ownMark(set, "node", node))
}

// GrowingVolumesOf yields the volumes of a workload that their nodes have yet to enlarge, ordered by name.
func (v *Snapshot) GrowingVolumesOf(set object.Ref) iter.Seq[*object.PersistentVolume] {
	return v.VolumesOf(ownMark(set, "growing", ""))
}

// ReclassedVolumesOf yields the volumes of a workload that have moved to another class, ordered by name.
func (v *Snapshot) ReclassedVolumesOf(set object.Ref) iter.Seq[*object.PersistentVolume] {
	return v.VolumesOf(ownMark(set, "reclassed", ""))
}

// VolumesOfOtherSize returns the volumes of a workload that have a label but not a size, ordered by name.
func (v *Snapshot) VolumesOfOtherSize(set object.Ref, as string, size object.Bytes) (out []*object.PersistentVolume) {
	all, same := ownMark(set, "size", as+"\x00").Name, sizeMark(set, as, size).Name
	collect := func(from string, while func(mark string) bool) {
		ascendLinks(v.idx.byMark, firstLink(object.Ref{Name: from}), func(l link) bool {
			if !strings.HasPrefix(l.from.name, all) || !while(l.from.name) {
				return false
			}
			if x, ok := Find[*object.PersistentVolume](v, l.to.ref()); ok {
				out = append(out, x)
			}
			return true
		})
	}
	collect(all, func(mark string) bool { return mark < same })
	collect(same+"\x00", func(string) bool { return true })
	slices.SortFunc(out, func(a, b *object.PersistentVolume) int { return a.Ref().Compare(b.Ref()) })
	return out
}
