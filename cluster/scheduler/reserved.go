package scheduler

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A pod whose data is on a node's disk can run nowhere else. While it is stopped for an update, a snapshot
// or a restore, its processor time, memory and devices stay reserved there.

// reservation is the room of one such pod.
type reservation struct {
	class *class
	node  int32
	ended bool
}

// reservedTemplate is the template of reserved room, which has no labels and no ports.
var reservedTemplate = &object.PodTemplate{}

// reservedFor returns the template of the room that is reserved for a pod of a template.
func reservedFor(t *object.PodTemplate) *object.PodTemplate {
	devices := t.DeviceCounts()
	if devices == nil {
		return reservedTemplate
	}
	return &object.PodTemplate{Containers: []object.Container{{Resources: object.Resources{Devices: &devices}}}}
}

// reserve takes the room of the tied pods that are being replaced, until the end of the round. It returns
// the reservations by volume, or by pod if several share it.
func (s *Scheduler) reserve(v *state.Snapshot) map[object.Ref]*reservation {
	byVolume, byPod := map[object.Ref]*reservation{}, map[object.Ref]*reservation{}
	writers := nextWriters{v: v}
	s.reserveForMoves(v, byVolume)
	s.holdForReverts(v)
	for x := range v.VacatedVolumes() {
		if x.OnDisk() == "" || x.Destroyed() || isGivenUp(v, x) {
			continue
		}
		pod := object.Ref{Kind: object.KindPod, Namespace: x.Namespace, Name: x.Spec.Writer.Pod}
		if p, ok := state.Find[*object.Pod](v, pod); ok && p.Spec.Node == x.OnDisk() && !p.Terminal() {
			continue // it runs there with other volumes, so it has its room
		}
		if r := byPod[pod]; r != nil {
			byVolume[x.Ref()] = r
			continue
		}
		w, n := writers.of(x), s.kernel.nodeIndex(x.OnDisk())
		if w == nil || n < 0 {
			continue
		}
		r := s.reserveOn(n, pod, w.Template())
		byVolume[x.Ref()], byPod[pod] = r, r
	}
	return byVolume
}

// reserveOn takes the room for a pod of a template on a node.
func (s *Scheduler) reserveOn(node int32, pod object.Ref, t *object.PodTemplate) *reservation {
	p := &object.Pod{Meta: object.Meta{Kind: pod.Kind, Namespace: pod.Namespace, Name: pod.Name}}
	p.Spec.CPU, p.Spec.Memory = t.Asks()
	r := &reservation{class: s.kernel.class(p, reservedFor(t)), node: node}
	s.kernel.bind(r.class, node)
	return r
}

// release gives a pod the room that is reserved for the writer of its volumes.
func (s *Scheduler) release(reserved map[object.Ref]*reservation, p *object.Pod) {
	if r := reserved[p.Ref()]; r != nil && !r.ended {
		r.ended = s.kernel.unbind(r.class, r.node)
	}
	for i := range p.Spec.Volumes {
		if r := reserved[p.Spec.Volumes[i].Ref(p.Namespace)]; r != nil && !r.ended && !p.Spec.Volumes[i].ReadOnly {
			r.ended = s.kernel.unbind(r.class, r.node)
		}
	}
}

// isGivenUp reports whether the next writer of a volume has been found unplaceable. Its room would only keep
// other pods out then.
func isGivenUp(v *state.Snapshot, x *object.PersistentVolume) bool {
	for p := range v.PodsMounting(x.Ref()) {
		if p.Spec.Node == "" && p.Status.Reason == object.ReasonUnplaceable && slices.Contains(p.Writers(), x.Ref()) {
			return true
		}
	}
	return false
}

// nextWriters finds the workload that will write a volume again.
type nextWriters struct {
	v           *state.Snapshot
	byNamespace map[string]map[string]object.Workload // by the volumes that they name
}

func (d *nextWriters) of(x *object.PersistentVolume) object.Workload {
	if set, ok := state.Find[*object.StatefulSet](d.v, x.Spec.Of); ok && object.UsesVolume(set, x) && (x.Spec.Member <= set.Status.Born || set.Spec.Start == "together") {
		return set // higher members wait for this one, which may never start
	}
	if !x.Spec.Of.IsZero() {
		return nil
	}
	if d.byNamespace[x.Namespace] == nil {
		writers := map[string]object.Workload{}
		for _, k := range []object.Kind{object.KindDeployment, object.KindStatefulSet} {
			for w := range state.All[object.Workload](d.v, k, state.InNamespace(x.Namespace)) {
				for _, m := range w.Template().Persistent() {
					if want, _ := w.Pods(); want > 0 && !m.ReadOnly {
						writers[m.Volume] = w
					}
				}
			}
		}
		if d.byNamespace == nil {
			d.byNamespace = map[string]map[string]object.Workload{}
		}
		d.byNamespace[x.Namespace] = writers
	}
	return d.byNamespace[x.Namespace][x.Name]
}
