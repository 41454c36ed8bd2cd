package controller

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// versionedTemplate returns the template from which the version of the members is computed. The class of
// their volumes changes only by a move, which has restarted them already, so it keeps its first value there.
func (m *statefulSetReconciler) versionedTemplate() object.PodTemplate {
	t := m.set.Spec.Pod.Unsized() // this copies the volumes if one has a size
	for i := range t.Volumes {
		v := &t.Volumes[i]
		if v.Size == 0 {
			continue
		}
		if _, ok := m.status.Classes[v.Name]; !ok {
			m.noteFirstClass(v)
		}
		if first, ok := m.status.Classes[v.Name]; ok {
			v.Class = first
		}
	}
	return t
}

// noteFirstClass records the class that the members' template has for a volume that has moved to another.
func (m *statefulSetReconciler) noteFirstClass(v *object.Volume) {
	var numbers []int
	for x := range m.State.ReclassedVolumesOf(m.set.Ref()) {
		if x.Spec.As == v.Name {
			numbers = append(numbers, x.Spec.Member)
		}
	}
	slices.Sort(numbers)
	for _, i := range numbers {
		p := m.pods.Member(i)
		if p == nil {
			continue
		}
		t, x := m.State.Template(p), m.memberVolume(i, v.Name)
		if t == nil || x == nil || x.Spec.LeftClass == "" {
			continue
		}
		if at := slices.IndexFunc(t.Volumes, func(w object.Volume) bool { return w.Name == v.Name && w.Size != 0 }); at >= 0 {
			classes := map[string]string{v.Name: t.Volumes[at].Class}
			maps.Copy(classes, m.status.Classes)
			m.status.Classes = classes
			return
		}
	}
}
