package diff

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// A plan is refused if a path that has data would get an empty volume. The rule compares what pods mount
// before and after the plan, so it does not matter which edit leads there.

// refuseEmptyStart adds such an error, which is that of a guard.
func (d *dataRules) refuseEmptyStart(x *plan.Object, detail string) {
	d.fail(x, "", "Volume would start empty", detail)
	d.diags[len(d.diags)-1].Code = object.CodeGuard
}

// dataLoss is data whose path gets an empty volume.
type dataLoss struct {
	heldData
	heir  *plan.Object
	gone  bool                     // the heir is a new workload, and the plan deletes the one with the data
	empty *object.PersistentVolume // or a stranger's; nil: an empty_dir, or a directory of another node
}

// findDataLosses returns the paths that have data and would get an empty volume: in the same workload, or
// in a new one while the plan deletes the one that has it.
func (d *dataRules) findDataLosses() (out []dataLoss) {
	if d.r.Destroy {
		return nil
	}
	created := sync.OnceValue(d.createdByPath)
	for _, o := range slices.Concat(d.current, d.takenOver()) {
		if !o.Ref().Kind.HasPods() || d.re.forgets[o.Ref()] {
			continue
		}
		heir := d.heirOf(o)
		if heir != nil && heir.Current == o {
			continue
		}
		for _, h := range d.dataOf(o) {
			heirs := []*plan.Object{heir}
			if heir == nil {
				if heirs = created()[h.path]; len(heirs) == 0 {
					heirs = d.heirsElsewhere(o, h.path)
				}
			}
			if loss, ok := d.lossOf(h, heirs, heir == nil); ok {
				out = append(out, loss)
			}
		}
	}
	return slices.Concat(out, d.lossesOfKeptData())
}

// heirOf returns what a current workload becomes, or nil if the plan deletes it.
func (d *dataRules) heirOf(o object.Object) *plan.Object {
	if m := d.re.away[o.Ref()]; m != nil {
		return d.desired[m.To]
	}
	return d.desired[o.Ref()]
}

// heirsElsewhere returns the new workloads of the plan's other stacks that may take the place of a deleted one: they
// write the same path, and have its namespace or its name.
func (d *dataRules) heirsElsewhere(o object.Object, path string) []*plan.Object {
	return slices.DeleteFunc(slices.Clone(d.created[path]), func(x *plan.Object) bool {
		return d.isOwn(x) || x.Object.Head().Namespace != o.Head().Namespace && x.Object.Head().Name != o.Head().Name
	})
}

// isOwn reports whether an object is desired by this stack, and not by another one of the same plan.
func (d *dataRules) isOwn(x *plan.Object) bool { return d.desired[x.Object.Ref()] != nil }

// takenOver returns the existing workloads that the stack gets by this plan.
func (d *dataRules) takenOver() (out []object.Object) {
	for _, x := range d.order {
		ref := d.storedRef(x.Object.Ref())
		if o, ok := d.v.Get(ref); ok && ref.Kind.HasPods() && o.Head().Stack == "" {
			out = append(out, o)
		}
	}
	return out
}

// lossesOfKeptData returns the data that no pod mounts and that a set would not get back: because a deleted set had
// another label for it, or because the data has got another name since.
func (d *dataRules) lossesOfKeptData() (out []dataLoss) {
	renamed := sync.OnceValue(d.keptWithOtherNames)
	for _, heir := range d.order {
		ref, t := heir.Object.Ref(), object.TemplateOf(heir.Object)
		now, exists := d.currentObject(ref)
		if t == nil || exists && heir.Current == now {
			continue
		}
		query.WrittenMounts(t, func(path string, v *object.Volume) {
			if v.Size == 0 {
				return
			}
			hadName := func(x *object.PersistentVolume) bool {
				return slices.Contains(d.otherNames(x), object.NewOwnVolume(ref, x.Spec.Member, x.Spec.Node, v).Ref())
			}
			kept := slices.DeleteFunc(slices.AppendSeq(slices.Collect(d.v.VolumesOf(ref)), d.v.VolumesOf(d.re.deleted[ref])), func(x *object.PersistentVolume) bool {
				if exists {
					return object.UsesVolume(now, x) || !hasBeenUsed(x) || d.data.ends[x.Ref()] || !hadName(x)
				}
				return !d.isLeftBehind(x)
			})
			if !exists {
				kept = append(kept, slices.DeleteFunc(slices.Clone(renamed()), func(x *object.PersistentVolume) bool { return x.Spec.Of == ref || !hadName(x) })...)
			}
			for _, x := range kept {
				if loss, ok := d.lossOf(heldData{workload: heir.Object, path: path, member: x.Spec.Member, node: x.Spec.Node, volume: x}, []*plan.Object{heir}, false); ok {
					out = append(out, loss)
				}
			}
		})
	}
	return out
}

// createdByPath returns the new workloads by the paths that they write.
func (d *dataRules) createdByPath() map[string][]*plan.Object {
	out := map[string][]*plan.Object{}
	for _, x := range d.order {
		t := object.TemplateOf(x.Object)
		if _, exists := d.currentObject(x.Object.Ref()); t != nil && !exists {
			query.WrittenMounts(t, func(path string, _ *object.Volume) { out[path] = append(out[path], x) })
		}
	}
	return out
}

// ownVolume is one volume of one pod of a stateful set or a daemon set.
type ownVolume struct {
	as, node string
	member   int
}

func ownVolumeOf(of object.Ref, as string, member int, node string) ownVolume {
	if of.Kind.PerNode() {
		return ownVolume{as: as, node: node}
	}
	return ownVolume{as: as, member: member}
}

// lossOf returns the first of some workloads that has an empty volume in the place of data, unless one of
// them gets the data itself.
func (d *dataRules) lossOf(h heldData, heirs []*plan.Object, gone bool) (first dataLoss, found bool) {
	for _, heir := range heirs {
		if set, ok := heir.Object.(*object.StatefulSet); ok && (gone || h.isExpected()) && h.member >= max(mostPods(set), 1) {
			continue
		}
		loss, empty, filled := dataLoss{heldData: h, heir: heir, gone: gone}, false, false
		kept := false
		query.WrittenMounts(object.TemplateOf(heir.Object), func(path string, v *object.Volume) {
			if !overlap(path, h.path) {
				return
			}
			switch x := d.volumeAt(heir.Object, v, h); {
			case x == nil:
				empty = empty || d.startsElsewhere(heir.Object, v, h, gone)
			case h.volume == nil && x.Spec.Source.Imported,
				h.volume != nil && (x.Ref() == h.volume.Ref() && x.Created > 0 || x.Spec.From == h.volume.Ref()),
				h.isExpected() && !gone && v.Size != 0 && v.Name == h.volume.Spec.As:
				kept = true
			case hasContent(x) && !d.isStranger(x, heir):
				filled = filled || path == h.path
			default:
				empty, loss.empty = true, x
			}
		})
		if kept {
			return dataLoss{}, false
		}
		if empty && !filled && !found {
			first, found = loss, true
		}
	}
	return first, found
}

// isStranger reports whether a set that a plan renames would find a volume under its new name that a deleted set has
// left. The configuration has not asked for that data.
func (d *dataRules) isStranger(x *object.PersistentVolume, heir *plan.Object) bool {
	ref := heir.Object.Ref()
	return !d.isReturn() && x.Created > 0 && x.Spec.Of == ref && d.re.from[ref] != nil
}

// hasContent reports whether a volume that exists or is planned has data of its own. One that only the pods of a
// failed release have had does not.
func hasContent(x *object.PersistentVolume) bool {
	return !x.Spec.From.IsZero() || hasBeenUsed(x) && (x.Spec.Source.Imported || x.Spec.Found || !x.Status.InUse.IsZero() || x.Status.Data.Done != "")
}

// startsElsewhere reports whether a workload lacks the data of a persistent volume, in whose place it has a
// volume of another sort.
func (d *dataRules) startsElsewhere(o object.Object, v *object.Volume, h heldData, gone bool) bool {
	switch {
	case h.volume == nil:
		return false
	case v.EmptyDir != nil, v.HostPath != "" && !h.volume.Spec.Source.Imported:
		return !d.isReturn() && (!gone || o.Head().Name == h.workload.Head().Name)
	case v.HostPath == "" || o.Ref().Kind.PerNode():
		return false
	}
	return slices.ContainsFunc(query.NodesFor(d.v, o), func(n *object.Node) bool { return n.Name != h.node }) // the directory is on one node only
}

// volumeAt returns the volume that a workload has after the plan, in the pod that takes the place of the one
// with the data. It returns nil if the volume is not persistent.
func (d *dataRules) volumeAt(o object.Object, v *object.Volume, h heldData) *object.PersistentVolume {
	if v.Volume != "" {
		ref := object.Ref{Kind: object.KindVolume, Namespace: o.Head().Namespace, Name: v.Volume}
		if _, exists := d.v.Get(ref); !exists && d.desired[ref] == nil && d.declared[ref] == nil {
			return nil // the check of references reports it
		}
		return d.volumeAfter(ref)
	}
	if v.Size == 0 {
		return nil
	}
	if x := d.ownVolumesAfter(o.Ref())[ownVolumeOf(o.Ref(), v.Name, h.member, h.node)]; x != nil {
		return x
	}
	fresh := object.NewOwnVolume(o.Ref(), h.member, h.node, v)
	fresh.Spec.Stack = d.r.Stack
	if x, ok := d.v.Adoptable(fresh.Ref(), &fresh.Spec); ok {
		return x
	}
	return fresh
}

func (d *dataRules) ownVolumesAfter(of object.Ref) map[ownVolume]*object.PersistentVolume {
	if d.own[of] != nil {
		return d.own[of]
	}
	out := map[ownVolume]*object.PersistentVolume{}
	add := func(x *object.PersistentVolume) {
		if !x.Destroyed() && !d.data.ends[x.Ref()] {
			out[ownVolumeOf(of, x.Spec.As, x.Spec.Member, x.Spec.Node)] = x
		}
	}
	for x := range d.v.VolumesOf(d.storedRef(of)) {
		add(x)
	}
	for _, ref := range d.data.after[of] {
		add(d.volumeAfter(ref))
	}
	d.own[of] = out
	return out
}

// volumeAfter returns a volume with the data that it has after the plan.
func (d *dataRules) volumeAfter(ref object.Ref) *object.PersistentVolume {
	if x, ok := state.Find[*object.PersistentVolume](d.v, ref); ok && !x.Destroyed() {
		return x
	}
	if x := d.desired[ref]; x != nil {
		return x.Object.(*object.PersistentVolume)
	}
	if x, ok := d.declared[ref].(*object.PersistentVolume); ok {
		return x
	}
	return &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: ref.Namespace, Name: ref.Name}}
}

// isIntended reports whether the configuration confirms a fresh start, or copies the data itself.
func (d *dataRules) isIntended(l *dataLoss) bool {
	said := func(r object.Ref) bool {
		return !r.IsZero() && slices.ContainsFunc(d.r.Removals, func(x plan.Removal) bool { return x.Ref == r })
	}
	switch {
	case l.gone && (said(l.workload.Ref()) || said(l.workload.Head().Instance)),
		l.volume != nil && said(l.volume.Ref()),
		l.empty != nil && slices.ContainsFunc(d.r.Imports, func(m plan.Import) bool { return m.Empty && m.Ref.Name == l.empty.Name }):
		return true
	case l.volume == nil || l.empty == nil:
		return false
	}
	return slices.ContainsFunc(d.order, func(x *plan.Object) bool {
		return object.UsesVolume(x.Object, l.volume) && (x == l.heir || x.Object.Ref().Kind == object.KindJob && object.UsesVolume(x.Object, l.empty))
	})
}

// refuseDataLosses refuses the losses that are not intended, with one error for each path of a workload and each
// deleted workload whose place it may take.
func (d *dataRules) refuseDataLosses() {
	type at struct {
		heir *plan.Object
		path string
		gone object.Ref
	}
	var order []at
	groups := map[at][]dataLoss{}
	for _, l := range d.findDataLosses() {
		key := at{heir: l.heir, path: l.path}
		if l.gone {
			key.gone = l.workload.Ref()
		}
		if d.covers(l.heir.Object.Ref()) && !d.isIntended(&l) {
			if groups[key] == nil {
				order = append(order, key)
			}
			groups[key] = append(groups[key], l)
		}
	}
	for _, key := range order {
		d.refuseEmptyStart(key.heir, d.describeLosses(groups[key]))
	}
}

// refuseDestroyedData refuses a rollback or a restore that creates a volume again while its data can still
// be recovered. After that, the name would be taken.
func (d *dataRules) refuseDestroyedData() {
	for x := range state.All[*object.PersistentVolume](d.v, object.KindVolume) {
		if x.Spec.Was == "" || x.Spec.Stack != d.r.Stack || x.Status.InUse.IsZero() || d.v.Successor(x) != nil || x.Spec.Task != nil && x.Spec.Task.Do == object.VolumePurge {
			continue
		}
		ref := cmp.Or(x.Spec.Of, object.Ref{Kind: object.KindVolume, Namespace: x.Namespace, Name: x.Spec.Was})
		c := d.changes[ref]
		recreated := c != nil && !c.After.IsZero() && (x.Spec.Of.IsZero() || object.UsesVolume(c.After.Object, x))
		for _, name := range d.otherNames(x) {
			if _, exists := d.v.Get(name); !recreated && !exists && !d.data.takes[name] {
				if y := d.plannedVolume(name, x); y != nil {
					ref, recreated = cmp.Or(y.Spec.Of, name), true
				}
			}
		}
		if recreated {
			d.refuseEmptyStart(d.desired[ref], fmt.Sprintf("volume.%s was destroyed, and the %s would create it empty, although its data can still be recovered.\n\n"+
				"To get the data back first: berth volume restore -n %s %s\nTo give it up: berth volume purge -n %[3]s %[4]s", x.Spec.Was, d.r.Cause, x.Namespace, x.Name))
		}
	}
}

// refuseMovedData refuses a rollback or a restore that creates a set again whose data has gone to another stack,
// where its set has another name now.
func (d *dataRules) refuseMovedData() {
	for _, x := range d.order {
		set, ok := x.Object.(*object.StatefulSet)
		if c := d.changes[x.Object.Ref()]; !ok || c == nil || !c.Before.IsZero() || slices.ContainsFunc(d.diags, func(e object.Diagnostic) bool { return e.Address == x.Address }) {
			continue
		}
		query.WrittenMounts(&set.Spec.Pod, func(path string, v *object.Volume) {
			data, ok := state.Find[*object.PersistentVolume](d.v, object.NewOwnVolume(set.Ref(), 0, "", v).Ref())
			if ok && v.Size != 0 && !data.Destroyed() && !data.Unclaimed() && data.Spec.Stack != d.r.Stack && data.Spec.Of != set.Ref() && hasBeenUsed(data) {
				d.refuseEmptyStart(x, fmt.Sprintf("%s would have an empty volume at %s, because %s belongs to the stack %s now.\n\n"+
					"To keep the data, give its set the name %s again in that stack, with a moved block, and include both stacks.", x.Address, path, data.Ref().Address(), data.Spec.Stack, set.Name))
			}
		})
	}
}
