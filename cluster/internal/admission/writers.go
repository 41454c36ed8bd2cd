package admission

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// WriterPods refuses to release the place of a pod that may still run and that no other pod may run beside:
// a member of a stateful set, or the writer of a volume. Its row is the lock, so only its node may report
// its end.
func WriterPods(w *Write) error {
	for _, x := range w.Changes {
		before, ok := x.Before.(*object.Pod)
		if !ok || x.Planned || !before.Occupies() {
			continue
		}
		if x.Deleted {
			return object.Errorf(object.CodeForbidden, x.Ref, "writes volumes: set spec.stop, and it is deleted when it has ended")
		}
		after := x.After.(*object.Pod)
		if !after.Occupies() || after.Spec.Node != before.Spec.Node || !slices.Equal(after.Writers(), before.Writers()) {
			return refuse(object.CodeForbidden, x.Ref, fmt.Sprintf("may still run on %s, and this change would let another pod take its place", before.Spec.Node),
				"Set spec.stop, and it is replaced when it has ended. If the machine is off and stays off: "+object.GiveUpNode(before.Spec.Node, false))
		}
	}
	return nil
}

// NodeOff refuses to remove a node that may still run such a pod, unless the caller confirms that the
// machine is off: the pod is replaced as soon as its node is removed.
func NodeOff(w *Write) error {
	for _, x := range w.Changes {
		node := x.Ref.Name
		if !x.removesNode() || slices.Contains(w.Off, node) {
			continue
		}
		w.expectKind(object.KindPod, x.Ref)
		var pods []string
		for p := range w.v.PodsOn(node) {
			if p.Occupies() {
				pods = append(pods, p.Namespace+"/"+p.Name)
			}
		}
		if len(pods) > 0 {
			return refuse(object.CodeForbidden, x.Ref, "may still run "+some(pods)+"; these pods would also start on other nodes, and two writers can corrupt the data",
				fmt.Sprintf("If the machine is off and stays off, confirm that with a berth of the masters' version: %s. In the API, add ?off=%s to the request.", object.GiveUpNode(node, false), node))
		}
	}
	return nil
}

// removesNode reports whether the change deletes the object of a node.
func (x *Change) removesNode() bool {
	return x.Ref.Kind == object.KindNode && x.Deleted && (!x.Planned || x.Renamed)
}

// some returns the first names of a list, and how many more it has.
func some(names []string) string {
	const most = 10
	if more := len(names) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), more)
	}
	return strings.Join(names, ", ")
}

// RemovedNodes returns the nodes that a write removes, except those of which it confirms that they are off.
func (w *Write) RemovedNodes() (names []string) {
	for _, x := range w.Changes {
		if x.removesNode() && !slices.Contains(w.Off, x.Ref.Name) {
			names = append(names, x.Ref.Name)
		}
	}
	return names
}
