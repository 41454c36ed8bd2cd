package state

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// A trait is a key by which objects are found in planIndexes.byTrait. Traits of different meanings differ in
// their kind. Pods have the traits of their templates, so that only a pod that contains its template has
// entries of its own.

var (
	devicesTrait = object.Ref{Kind: "devices"}
	vacantTrait  = object.Ref{Kind: "vacant"}
)

func imageTrait(image string) object.Ref { return object.Ref{Kind: "image", Name: ImageName(image)} }

func hostPortTrait(port int) object.Ref { return object.Ref{Kind: "port", Name: strconv.Itoa(port)} }

func avoidsTrait(namespace, key, value string) object.Ref {
	return labelMark("avoids", namespace, key, value)
}

func dataTrait(id string) object.Ref { return object.Ref{Kind: "data", Name: id} }

func writerTrait(namespace, pod string) object.Ref {
	return object.Ref{Kind: "writer", Namespace: namespace, Name: pod}
}

func aboutTrait(r object.Ref) object.Ref { return object.Ref{Kind: "about", Name: r.String()} }

// ImageName returns an image's name without its tag and digest.
func ImageName(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if repository, tag, ok := strings.CutLast(image, ":"); ok && !strings.Contains(tag, "/") {
		return repository
	}
	return image
}

func traitsOfTemplate(o object.Object) []object.Ref {
	if t, ok := o.(*object.Template); ok {
		return traitsOfPods(t.Namespace, &t.Spec)
	}
	return nil
}

// traitsOfPods returns the traits that a template, which may be nil, gives to its pods.
func traitsOfPods(namespace string, t *object.PodTemplate) (out []object.Ref) {
	if t == nil {
		return nil
	}
	for _, list := range [][]object.Container{t.Init, t.Containers} {
		for i := range list {
			out = append(out, imageTrait(list[i].Image))
			for j := range list[i].Ports {
				if port := t.HostPort(&list[i].Ports[j]); port != 0 {
					out = append(out, hostPortTrait(port))
				}
			}
		}
	}
	if t.DeviceCounts() != nil {
		out = append(out, devicesTrait)
	}
	for i := range t.Avoid {
		if a := &t.Avoid[i]; a.Prefer <= 0 {
			first := ""
			if len(a.Labels) > 0 {
				first = slices.Min(slices.Collect(maps.Keys(a.Labels)))
			}
			out = append(out, avoidsTrait(namespace, first, a.Labels[first]))
		}
	}
	return out
}

func traitsOfVolume(o object.Object) (out []object.Ref) {
	x, ok := o.(*object.PersistentVolume)
	if ok && x.Spec.Source.ID != "" {
		out = append(out, dataTrait(x.Spec.Source.ID))
	}
	if ok && x.Spec.Writer.Pod != "" {
		out = append(out, writerTrait(x.Namespace, x.Spec.Writer.Pod))
	}
	return out
}

func traitsOfEvent(o object.Object) []object.Ref {
	if e, ok := o.(*object.Event); ok {
		return []object.Ref{aboutTrait(e.Spec.About)}
	}
	return nil
}

func (x *planIndexes) replaceTraits(r object.Ref, was, is []object.Ref) {
	if slices.Equal(was, is) {
		return
	}
	for _, t := range was {
		x.byTrait.put(newLink(t, r), false)
	}
	for _, t := range is {
		x.byTrait.put(newLink(t, r), true)
	}
}

// updatePodTraits updates the traits of a pod, and those of the volumes that name it as their writer.
func (x *planIndexes) updatePodTraits(v *Snapshot, r object.Ref, old, now *object.Pod) {
	if was, is := ownTemplate(old), ownTemplate(now); was != is {
		x.replaceTraits(r, traitsOfPods(r.Namespace, was), traitsOfPods(r.Namespace, is))
	}
	if old != nil && now != nil && old.Over() == now.Over() || v.Count(object.KindVolume) == 0 {
		return
	}
	for _, volume := range slices.Collect(v.links(x.byTrait.tree, writerTrait(r.Namespace, r.Name))) {
		x.updateVacancy(v, volume)
	}
}

func ownTemplate(p *object.Pod) *object.PodTemplate {
	if p == nil {
		return nil
	}
	return p.Spec.Pod
}

// updateVacancy records whether a volume has lost its writer.
func (x *planIndexes) updateVacancy(v *Snapshot, r object.Ref) {
	volume, ok := Find[*object.PersistentVolume](v, r)
	is := ok && volume.Spec.Writer.Pod != "" && v.CurrentWriter(volume) == nil
	if _, was := x.byTrait.Get(newLink(vacantTrait, r)); was != is {
		x.byTrait.put(newLink(vacantTrait, r), is)
	}
}

// CurrentWriter returns the pod that has a volume to itself, or nil: the one that it was assigned to, as
// long as that pod may run. The pod's row shows this, and is only deleted when the pod has ended.
func (v *Snapshot) CurrentWriter(x *object.PersistentVolume) *object.Pod {
	p, ok := Find[*object.Pod](v, object.Ref{Kind: object.KindPod, Namespace: x.Namespace, Name: x.Spec.Writer.Pod})
	if !ok || p.Created != x.Spec.Writer.Created || p.Over() {
		return nil
	}
	return p
}
