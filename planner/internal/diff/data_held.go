package diff

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// heldData is data that the pods of a workload write at a path.
type heldData struct {
	workload object.Object
	path     string
	member   int
	node     string
	volume   *object.PersistentVolume // nil: it is a directory of the node
	dir      string
}

// isExpected reports whether the volume has no data yet, but may get some before the plan takes effect.
func (h *heldData) isExpected() bool { return h.volume != nil && !hasBeenUsed(h.volume) }

// overlap reports whether two clean paths are equal, or one is below the other. The VOLUME paths of any
// two images may overlap.
func overlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/") || query.IsImagePaths(a) && query.IsImagePaths(b)
}

// hasBeenUsed reports whether a volume may have data.
func hasBeenUsed(x *object.PersistentVolume) bool {
	return x.Created > 0 && (x.Spec.Node != "" || x.Refilling() || x.Rejoining()) && !x.Destroyed()
}

// dataOf returns the data of a current workload, including that of members which are scaled away, and of
// pods that it has yet to start.
func (d *dataRules) dataOf(o object.Object) (out []heldData) {
	t := d.currentTemplate(o)
	if t == nil || len(t.Volumes) == 0 {
		return nil
	}
	directories := t.WritesDirectories()
	query.WrittenMounts(t, func(path string, v *object.Volume) {
		switch {
		case v.Volume != "":
			if x, ok := state.Find[*object.PersistentVolume](d.v, object.Ref{Kind: object.KindVolume, Namespace: o.Head().Namespace, Name: v.Volume}); ok && (hasBeenUsed(x) || !x.Destroyed() && startsPods(o)) {
				out = append(out, heldData{workload: o, path: path, node: x.Spec.Node, volume: x})
			}
		case v.Size != 0:
			for _, x := range d.ownVolumesAs(o, v) {
				out = append(out, heldData{workload: o, path: path, member: x.Spec.Member, node: x.Spec.Node, volume: x})
			}
		case v.HostPath != "" && object.SameDirectory([]string{v.HostPath}, directories) != "":
			out = append(out, d.directoryData(heldData{workload: o, path: path, node: "NODE", dir: v.HostPath})...)
		}
	})
	return out
}

// startsPods reports whether a workload has pods without being asked for a run.
func startsPods(o object.Object) bool {
	return query.DesiredPods(o) > 0 || o.Ref().Kind.PerNode()
}

// ownVolumesAs returns the volumes of a set with a label: those with data, and those that its pods have yet to
// get. The latter are not stored objects.
func (d *dataRules) ownVolumesAs(o object.Object, v *object.Volume) (out []*object.PersistentVolume) {
	have := map[ownVolume]bool{}
	for x := range d.v.VolumesOf(o.Ref()) {
		if x.Spec.As == v.Name && hasBeenUsed(x) {
			out, have[ownVolumeOf(o.Ref(), v.Name, x.Spec.Member, x.Spec.Node)] = append(out, x), true
		}
	}
	expect := func(member int, node string) {
		if !have[ownVolumeOf(o.Ref(), v.Name, member, node)] {
			x := object.NewOwnVolume(o.Ref(), member, node, v)
			x.Spec.Node = node
			out = append(out, x)
		}
	}
	switch set := o.(type) {
	case *object.StatefulSet:
		for member := range set.Replicas() {
			expect(member, "")
		}
	case *object.DaemonSet:
		for _, n := range query.NodesFor(d.v, set) {
			expect(0, n.Name)
		}
	}
	return out
}

// directoryData returns a directory once for each pod that writes it, with the pod's node.
func (d *dataRules) directoryData(h heldData) (out []heldData) {
	for _, p := range query.PodsIn(d.v, h.workload.Ref()) {
		if query.Live(p) && p.Spec.Node != "" {
			if h.member, h.node = len(out), p.Spec.Node; p.Owner.Kind == object.KindStatefulSet {
				h.member = p.Spec.Ordinal
			}
			out = append(out, h)
		}
	}
	if len(out) == 0 {
		return []heldData{h}
	}
	return out
}
