package hcl

import (
	unixpath "path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/hcl/internal/diag"
)

// member returns a volume that a stateful set creates for one of its members. Import blocks refer
// to it as if it were declared: volume.db-0-data.
func (r *run) member(t *target) *object.PersistentVolume {
	for _, x := range r.members() {
		if x.Name == t.object.name+t.object.suffix {
			return x
		}
	}
	return nil
}

// members returns the volumes that the stateful sets of a directory create for their members.
func (r *run) members() []*object.PersistentVolume {
	var out []*object.PersistentVolume
	for _, name := range keys(r.byKind[object.KindStatefulSet]) {
		for _, in := range r.byKind[object.KindStatefulSet][name].instances {
			set, ok := in.object.(*object.StatefulSet)
			if !ok {
				continue
			}
			_, members := object.PodRange(set)
			for i := range members {
				for _, v := range set.Spec.Pod.Volumes {
					if v.Size == 0 {
						continue
					}
					out = append(out, &object.PersistentVolume{
						Meta: object.Meta{Kind: object.KindVolume, Namespace: set.Namespace, Name: object.MemberVolume(object.MemberName(set.Name, i), v.Name)},
						Spec: object.PersistentVolumeSpec{Size: v.Size, Class: v.Class, Of: set.Ref(), Member: i, As: v.Name},
					})
				}
			}
		}
	}
	return out
}

// carryData resolves an import block that gives a new volume the data of another one, or confirms that it
// has none. The masters find the new volume by its name, because a resource type may make it. It returns
// false for other import blocks.
func (r *run) carryData(x *refactoring) bool {
	src := x.blk.Body.Src
	m := plan.Import{Ref: object.Ref{Kind: object.KindVolume, Name: x.to.byAddress()}, Empty: x.empty, Range: rangeAt(src.Range(x.blk.Head))}
	if x.empty && (x.id != nil || x.to.info.Kind != object.KindVolume) {
		r.wrong(src, x.blk.Head, "Invalid import", "empty = true is for a volume that starts without data, and needs no id.")
		return true
	}
	if x.to.info.Kind != object.KindVolume {
		return false
	}
	if _, d := r.find(x.to); d != nil && !d.failed && len(d.has(x.to)) == 1 {
		m.Ref = d.has(x.to)[0].object.Ref()
	} else if own := r.member(x.to); own != nil {
		m.Ref = own.Ref()
	}
	if x.id != nil {
		id, ok := r.textOf(x, x.id)
		if !ok {
			return true
		}
		if from, err := object.ParseRef(id); err == nil && strings.Count(id, "/") == 2 && from.Kind == object.KindVolume && from != m.Ref {
			m.From = from
		}
	}
	if !m.Empty && m.From.IsZero() {
		return false
	}
	r.imports = append(r.imports, m)
	return true
}

// adoptData resolves an import block for data: a directory of a node, or a volume that another
// stack has left for a member of a set. It returns false for other import blocks.
func (r *run) adoptData(x *refactoring) bool {
	if x.to.info.Kind != object.KindVolume {
		return false
	}
	at, d := r.find(x.to)
	if at == nil || d != nil && (d.failed || len(d.has(x.to)) != 1) {
		return false // handled like any other object
	}
	volume := &object.PersistentVolume{}
	if d != nil {
		volume.Meta = object.Meta{Kind: object.KindVolume, Namespace: d.has(x.to)[0].object.Head().Namespace, Name: d.has(x.to)[0].object.Head().Name}
	} else if volume = at.member(x.to); volume == nil {
		if len(at.members()) == 0 || at.mayHideObjects() {
			return false
		}
		var names []string
		for _, m := range at.members() {
			names = append(names, m.Name)
		}
		r.diags = append(r.diags, diag.At(x.to.object.at, "No such object", "There is no volume %q in this configuration, and no member of a stateful_set has one.%s", x.to.object.name, diag.Hint(x.to.object.name, names, among(names))))
		return true
	}
	id := ""
	if x.id != nil {
		text, ok := r.textOf(x, x.id)
		if !ok {
			return true
		}
		id = text
	}
	node, dir, place := strings.Cut(id, ":")
	switch src := x.blk.Body.Src; {
	case place && (node == "" || !unixpath.IsAbs(dir) || unixpath.Clean(dir) == "/"):
		r.wrong(src, x.id.ExprAt, "Invalid directory", "%q names no directory of a node. Write the node and the whole path, which is not the root directory: id = \"n1:/srv/db\".", id)
		return true
	case place:
		volume.Spec.Node, volume.Spec.Source.Path = node, unixpath.Clean(dir)
	case d != nil:
		return false
	case id != "" && !named(volume.Ref(), id):
		r.wrong(src, x.id.ExprAt, "Another object", "%s is the object %s, and id names %q. To import a directory of a node, write both: id = \"n1:/srv/db\".", x.to.text, volume.Ref(), id)
		return true
	}
	if i := slices.IndexFunc(r.imports, func(m plan.Import) bool { return m.Ref == volume.Ref() }); i >= 0 {
		r.diags = append(r.diags, diag.At(x.to.at, "Imported twice", "%s has an import block already, at %s:%d. Remove one of them.", x.to.text, r.imports[i].Range.File, r.imports[i].Range.Start.Line))
		return true
	}
	r.imports = append(r.imports, plan.Import{Ref: volume.Ref(), Volume: volume, Range: rangeAt(x.blk.Body.Src.Range(x.blk.Head))})
	return true
}

// warnOfCount warns about a stateful set with count, which creates several sets instead of members.
func (d *declaration) warnOfCount(r *run) {
	if d.info.Kind != object.KindStatefulSet || d.count == nil || len(d.instances) < 2 {
		return
	}
	var names []string
	for _, in := range d.instances {
		set, ok := in.object.(*object.StatefulSet)
		if !ok || set.Spec.Replicas != 1 || set.Spec.Autoscale != nil {
			return // both are set, so it is intended
		}
		names = append(names, object.MemberName(set.Name, 0))
	}
	r.warn(d, "Several sets", "count makes %d sets with one member each: %s. replicas = %d makes one set with %d members.", len(names), some(names), len(names), len(names))
}

// some lists a few names.
func some(names []string) string {
	const most = 5
	if len(names) > most {
		names = append(slices.Clone(names[:most]), "…")
	}
	return strings.Join(names, ", ")
}
