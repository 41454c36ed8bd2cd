package object

import "slices"

// Persistent returns the volumes of the template whose data outlives the pods, with the
// objects that it names; Volume is empty where each pod has one of its own.
func (t *PodTemplate) Persistent() []PodVolume {
	var out []PodVolume
	for i := range t.Volumes {
		if v := &t.Volumes[i]; v.Size != 0 || v.Volume != "" {
			out = append(out, PodVolume{Name: v.Name, Volume: v.Volume, ReadOnly: !t.writes(v.Name)})
		}
	}
	return out
}

// writes reports whether a container may write a volume.
func (t *PodTemplate) writes(volume string) bool {
	for _, list := range [][]Container{t.Init, t.Containers} {
		if slices.ContainsFunc(list, func(c Container) bool { return c.writes(volume) }) {
			return true
		}
	}
	return false
}

func (x *Container) writes(volume string) bool {
	return x.ImageVolumes == volume || slices.ContainsFunc(x.Mounts, func(m Mount) bool { return m.Volume == volume && !m.ReadOnly })
}

// StorageRefs returns the volumes and volume classes that an object names.
func StorageRefs(o Object) []Ref {
	var out []Ref
	class := func(name string) {
		if name != "" {
			out = append(out, Ref{Kind: KindVolumeClass, Name: name})
		}
	}
	if x, ok := o.(*PersistentVolume); ok {
		class(x.Spec.Class)
	}
	if t := TemplateOf(o); t != nil {
		for i := range t.Volumes {
			class(t.Volumes[i].Class)
			if name := t.Volumes[i].Volume; name != "" {
				out = append(out, Ref{Kind: KindVolume, Namespace: o.Head().Namespace, Name: name})
			}
		}
	}
	return out
}

// checkKeeps refuses volumes of its own in pods that come and go.
func (t *PodTemplate) checkKeeps(c *checker, at *step, kind string) {
	for i := range t.Volumes {
		if v := &t.Volumes[i]; v.Size != 0 {
			c.fail(&step{up: at, name: "volume", label: v.Name, key: true}, "Workload cannot have a volume for each pod",
				"The pods of a %s come and go, so none can keep a volume of its own. Write stateful_set instead of %s, or declare volume %q { size = … } outside and name it here: volume = volume.%s.name.", kind, kind, v.Name, v.Name)
		}
	}
}

// Writers returns the names of the volumes that the pod alone may write.
func (o *Pod) Writers() []Ref {
	var out []Ref
	for i := range o.Spec.Volumes {
		if v := &o.Spec.Volumes[i]; !v.ReadOnly && !v.Shared {
			out = append(out, v.Ref(o.Namespace))
		}
	}
	return out
}

// alone reports whether no other pod may run in the pod's place: it is a member of a stateful
// set, or alone may write a volume.
func (o *Pod) alone() bool { return o.Owner.Kind == KindStatefulSet || len(o.Writers()) > 0 }

// Tied reports whether the pod cannot leave its node, for data lies there that it mounts.
func (o *Pod) Tied() bool {
	return o.Spec.Node != "" && slices.ContainsFunc(o.Spec.Volumes, func(v PodVolume) bool { return !v.Source.Remote })
}

// Holds reports whether nothing may take the pod's place although its node does not answer:
// it may still run there. Its row stays until the node says that the pod has ended, or an
// administrator that the node is gone.
func (o *Pod) Holds() bool { return o.Spec.Node != "" && o.Status.Phase == PodLost && o.alone() }

// Occupies reports whether the pod may run, and nothing may take its place. Its row must not
// go then: it is what keeps others from its name and its volumes.
func (o *Pod) Occupies() bool { return o.Spec.Node != "" && (!o.Terminal() || o.Holds()) && o.alone() }

// Over reports whether the pod has ended and will not run again: it writes nothing any more. Its
// row may be kept all the same, as a job's are for their logs.
func (o *Pod) Over() bool { return o.Terminal() && !o.Holds() && !o.Returns() }

// Stopped returns the pod, asked to end.
func (o *Pod) Stopped(why string) *Pod {
	c := *o
	c.Spec.Stop, c.Spec.StopWhy = true, why
	return &c
}

// NewMemberVolume returns the volume that a member of a stateful set gets for a volume of its
// template, if that name is free.
func NewMemberVolume(set Ref, member int, v *Volume) *PersistentVolume {
	return &PersistentVolume{
		Meta: Meta{Kind: KindVolume, Namespace: set.Namespace, Name: MemberVolume(MemberName(set.Name, member), v.Name)},
		Spec: PersistentVolumeSpec{Size: v.Size, Class: v.Class, Of: set, Member: member, As: v.Name},
	}
}

// NewOwnVolume is NewMemberVolume for a pod of a stateful set or a daemon set. The node counts only for the latter.
func NewOwnVolume(set Ref, member int, node string, v *Volume) *PersistentVolume {
	x := NewMemberVolume(set, member, v)
	if set.Kind.PerNode() {
		x.Name, x.Spec.Member = MemberVolume(set.Name+"-"+node, v.Name), 0
	}
	return x
}
