package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// volumes is what a plan does with the data of volumes.
type volumes struct {
	ends     map[object.Ref]bool           // volumes that it destroys
	takes    map[object.Ref]bool           // members' volumes that it imports
	after    map[object.Ref][]object.Ref   // dependencies of workloads that they do not name: imported volumes
	imported []*object.PersistentVolume    // directories that become volumes
	renames  map[object.Ref][]object.Ref   // see otherNames
	carried  [][2]*object.PersistentVolume // old volumes, and the new ones that get their data
}

// collectVolumes finds the volumes that the request destroys or imports. Volumes of members are not
// declared, so they are added to the plan's objects here.
func (d *differ) collectVolumes() {
	d.data = volumes{ends: map[object.Ref]bool{}, takes: map[object.Ref]bool{}, after: map[object.Ref][]object.Ref{}}
	end := func(x *object.PersistentVolume) {
		ref := x.Ref()
		if !x.Kept(d.r.Stack) || d.desired[ref] != nil || d.data.ends[ref] {
			return
		}
		d.data.ends[ref] = true
		if x.Stack == "" {
			d.current = append(d.current, x)
		}
	}
	said := map[object.Ref]bool{}
	for _, x := range d.r.Removals {
		said[x.Ref] = x.Data && d.desired[x.Ref] == nil
	}
	for _, o := range d.current { // the parts of an instance share its fate
		if in := o.Head().Instance; said[in] && d.desired[o.Ref()] == nil && d.re.away[o.Ref()] == nil {
			said[o.Ref()] = true
		}
	}
	for x := range state.All[*object.PersistentVolume](d.v, object.KindVolume) {
		switch {
		case d.r.Destroy && d.r.Data == object.DataDestroy:
			end(x)
		case !d.r.Destroy && (said[x.Ref()] || said[x.Spec.Of]):
			end(x)
		}
	}
	if !d.r.Destroy {
		for i := range d.r.Imports {
			if m := &d.r.Imports[i]; m.Volume != nil {
				d.importData(m)
			}
		}
		d.planCarries()
	}
	slices.SortFunc(d.current, func(a, b object.Object) int { return a.Ref().Compare(b.Ref()) })
	slices.SortStableFunc(d.order, func(a, b *plan.Object) int { return a.Object.Ref().Compare(b.Object.Ref()) })
}

// extendScope adds the volumes that the plan destroys or imports for its targets.
func (d *differ) extendScope() {
	for ref := range d.data.ends {
		if x, ok := state.Find[*object.PersistentVolume](d.v, ref); ok && d.scope[x.Spec.Of] {
			d.scope[ref] = true
		}
	}
	for of, refs := range d.data.after {
		for _, ref := range refs {
			d.scope[ref] = d.scope[ref] || d.scope[of]
		}
	}
}

// importData plans that a volume gets the data of a directory, or of a volume that another stack
// has left.
func (d *differ) importData(m *plan.Import) {
	x, have := d.desired[m.Ref], (*object.PersistentVolume)(nil)
	if o, ok := d.v.Get(m.Ref); ok {
		have, _ = o.(*object.PersistentVolume)
	}
	address := m.Ref.Address()
	if x != nil {
		address = x.Address
	}
	say := func(summary, detail string, args ...any) {
		d.diags = append(d.diags, object.Diagnostic{Severity: object.SeverityError, Summary: summary, Detail: fmt.Sprintf(detail, args...), Address: address, Range: m.Range})
	}
	from := m.Volume.Spec.Source
	switch {
	case from.Path == "" && x != nil:
		return // as any other object: see resolveRefactorings
	case from.Path == "" && have == nil:
		say("Nothing to import", "There is no volume %s. To import a directory of a node, name it: id = \"NODE:/DIRECTORY\".", m.Ref.Name)
		return
	case have != nil && have.Destroyed():
		say("Volume is about to go", "%s was destroyed, and something uses it still. Plan again when that has ended.", address)
		return
	case have != nil && from.Path == "" && have.Kept(d.r.Stack):
		return // done already
	case have != nil && from.Path == "" && have.Stack != "":
		say("Import of an owned object", "%s belongs to stack %q. Remove it there first: its data stays.", address, have.Stack)
		return
	case have != nil && from.Path != "" && have.Spec.Source.Imported && have.Spec.Source.Path == from.Path && have.Spec.Node == m.Volume.Spec.Node:
		if !have.Kept(d.r.Stack) {
			say("Directory of another stack", "%s:%s is the data of stack %q already. Without the id, the import block takes that volume over.", have.Spec.Node, from.Path, cmp.Or(have.Stack, have.Spec.Stack))
		}
		return // done already
	case have != nil && from.Path != "" && have.Kept(d.r.Stack) && have.Spec.LeftDirectory == m.Volume.Spec.Node+":"+from.Path:
		return // done already, and the data has moved since
	case have != nil && from.Path != "":
		say("Volume has data already", "%s is there, with other data%s. To have that of %s:%s instead, end it first: removed { from = %s  lifecycle { destroy = true } }", address, nodeSuffix(have.Spec.Node), m.Volume.Spec.Node, from.Path, m.Ref.Address())
		return
	}
	volume := m.Volume.Clone().(*object.PersistentVolume)
	if have != nil {
		volume = have.Clone().(*object.PersistentVolume)
	}
	if x != nil {
		declared := x.Object.(*object.PersistentVolume)
		volume.Meta, volume.Spec.Size, volume.Spec.Class, volume.Spec.Shared = declared.Meta, declared.Spec.Size, declared.Spec.Class, declared.Spec.Shared
	}
	volume.Spec.Stack = d.r.Stack
	if have == nil {
		if server := d.nfsServerOf(volume.Spec.Class); server != "" && !d.isReturn() {
			say("Import into an NFS class", "%s has the class %q, which stores data on the NFS server %s, but the import would use the directory %s of node %s and keep the pods there. "+
				"To put the data on the server, remove the import block, pack the directory with tar, and restore that archive with berth volume restore. "+
				"To use the directory where it is, give the volume a class without nfs.", address, object.ClassName(volume.Spec.Class), server, from.Path, volume.Spec.Node)
			if volume.Spec.Class == "" { // the configuration has not asked for NFS
				d.diags[len(d.diags)-1].Severity = object.SeverityWarning
			}
		}
		volume.Spec.Source.Imported = true
		volume.Spec.Source.ID = volume.Namespace + "." + volume.Name + "." + object.Digest([]any{m.Ref, volume.Spec.Node, from.Path, d.v.Index()})
		d.data.imported = append(d.data.imported, volume)
	}
	d.takeVolume(volume, m.Range)
}

// nfsServerOf returns the NFS server that a volume class has after the plan; "" if it has none.
func (d *differ) nfsServerOf(class string) string {
	ref := object.Ref{Kind: object.KindVolumeClass, Name: object.ClassName(class)}
	o, _ := d.v.Get(ref)
	if x := d.desired[ref]; x != nil {
		o = x.Object
	}
	if c, ok := o.(*object.VolumeClass); ok && c.Spec.NFS != nil {
		return c.Spec.NFS.Server
	}
	return ""
}

// nodeSuffix returns " on NODE" for the middle of a sentence; "" without a node.
func nodeSuffix(node string) string {
	if node == "" {
		return ""
	}
	return " on " + node
}

// isReturn reports whether the plan is a rollback, an undo or a restore: these leave data as it is.
func (d *differ) isReturn() bool { return d.r.Cause != "" && d.r.Cause != "apply" }

// checkSizes refuses volumes that would shrink or change their class without a move. Rollbacks and restores keep
// them as they are.
func (d *differ) checkSizes(x *plan.Object, before, after object.Object) {
	if is, ok := after.(*object.PersistentVolume); ok {
		was := before.(*object.PersistentVolume)
		if was.Unclaimed() { // its size and class were not known
			is.Spec.Size = max(is.Spec.Size, was.Status.Data.Size)
			return
		}
		switch size := is.Spec.Size; {
		case size >= was.Spec.Size, d.v.CanLower(was, size):
		case size == was.Spec.Back:
			is.Spec.Size, is.Spec.Back = was.Spec.Size, size
		case d.isReturn():
			d.warn(x, "Volume stays as large as it is", fmt.Sprintf("%s had %s then and has %s now: volumes do not shrink.", x.Address, size.Human(), was.Spec.Size.Human()))
			is.Spec.Size, is.Spec.Back = was.Spec.Size, size
		default:
			d.fail(x, "size", "Volume would shrink", fmt.Sprintf("Volumes do not shrink. %s. Declare a new one and copy.", describeVolume(x.Address, was)))
		}
		if object.ClassName(is.Spec.Class) != object.ClassName(was.Spec.Class) {
			is.Spec.Class = d.checkClass(x, "class", is.Spec.Class, was.Spec.Class, []*object.PersistentVolume{was})
		} else if was.Spec.LeftClass != "" {
			is.Spec.Class = was.Spec.Class // the default class can be written in two ways
		}
		return
	}
	old, now := object.TemplateOf(before), object.TemplateOf(after)
	if old == nil || now == nil {
		return
	}
	now.Volumes = slices.Clone(now.Volumes) // classes are changed below
	set := d.storedRef(before.Ref())
	for i := range now.Volumes {
		v := &now.Volumes[i]
		at := slices.IndexFunc(old.Volumes, func(w object.Volume) bool { return w.Name == v.Name && w.Size != 0 })
		if at < 0 || v.Size == 0 {
			continue
		}
		was, path := &old.Volumes[at], fmt.Sprintf("pod.volume[%q]", v.Name)
		fullest := d.fullest(set, v.Name)
		have := fmt.Sprintf("%s has volumes of %s", x.Address, was.Size.Human())
		if fullest != nil {
			have = describeVolume(fullest.Ref().Address(), fullest)
		}
		switch {
		case v.Size >= was.Size, d.canLowerAll(set, v):
		case d.isReturn():
			d.warn(x, "Volumes stay as large as they are", fmt.Sprintf("The volumes %q of %s had %s then and have %s now: volumes do not shrink.", v.Name, x.Address, v.Size.Human(), was.Size.Human()))
		default:
			d.fail(x, path+".size", "Volume would shrink", fmt.Sprintf("Volumes do not shrink. %s. Declare a new one under another name, and copy.", have))
		}
		if object.ClassName(v.Class) != object.ClassName(was.Class) {
			v.Class = d.checkClass(x, path+".class", v.Class, was.Class, d.ownVolumes(set, v.Name))
		} else if fullest != nil && fullest.Spec.LeftClass != "" {
			v.Class = was.Class // the default class can be written in two ways
		}
	}
}

// canLowerAll reports whether the volumes of a set can get a smaller size, because none has reached its present one.
func (d *differ) canLowerAll(set object.Ref, v *object.Volume) (can bool) {
	for x := range d.v.VolumesOf(set) {
		if x.Spec.As == v.Name && !x.Destroyed() && x.Spec.Size > v.Size {
			if can = d.v.CanLower(x, v.Size); !can {
				break
			}
		}
	}
	return can
}

// changesBack reports whether a rollback notes another former size at a volume that keeps its size.
func changesBack(before, after object.Object) bool {
	was, ok := before.(*object.PersistentVolume)
	return ok && was.Spec.Back != after.(*object.PersistentVolume).Spec.Back
}

// describeVolume returns how large a volume is and how much of it is used.
func describeVolume(address string, x *object.PersistentVolume) string {
	text := address + " has " + x.Spec.Size.Human()
	if used := x.Status.Data.Used; used > 0 {
		text += ", of which " + used.Human() + " are used"
	}
	return text
}

// fullest returns the volume with the most data among those that a workload's pods have under a
// name; nil if there is none.
func (d *differ) fullest(of object.Ref, as string) *object.PersistentVolume {
	var out *object.PersistentVolume
	for x := range d.v.VolumesOf(of) {
		if x.Spec.As == as && !x.Destroyed() && (out == nil || x.Status.Data.Used > out.Status.Data.Used) {
			out = x
		}
	}
	return out
}

// refuseOwned refuses a declared volume whose data belongs to a member or to another stack, and
// reports whether it did.
func (d *differ) refuseOwned(x *plan.Object, before object.Object) bool {
	have, ok := before.(*object.PersistentVolume)
	if !ok || d.data.takes[have.Ref()] {
		return false
	}
	whose, of := have.Spec.Stack, have.Spec.Of
	switch {
	case have.Destroyed():
		d.fail(x, "", "Volume is about to go", fmt.Sprintf("%s was destroyed, and something uses it still. Plan again when that has ended.", x.Address))
	case !of.IsZero():
		d.fail(x, "", "Name is taken", fmt.Sprintf("%s is the data of member %d of %s. Choose another name.", have.Ref().Address(), have.Spec.Member, of.Address()))
	case have.Stack == "" && whose != "" && whose != d.r.Stack && !d.imported(have.Ref()):
		d.fail(x, "", "Data of another stack", fmt.Sprintf("%s is there, with data that stack %q has left%s. To take it over: import { to = %s }. Else choose another name.", have.Ref().Address(), whose, nodeSuffix(have.Spec.Node), x.Address))
	default:
		return false
	}
	return true
}

// releaseStorage plans the release of a volume or class that is no longer declared; false if the
// object is to be deleted. Volumes stay unless the request destroys them, and so do their classes.
func (d *differ) releaseStorage(before object.Object) bool {
	switch x := before.(type) {
	case *object.PersistentVolume:
		if !d.data.ends[x.Ref()] {
			d.release(before, object.ReasonRelease)
			return true
		}
	case *object.VolumeClass:
		for v := range state.All[*object.PersistentVolume](d.v, object.KindVolume) {
			if object.ClassName(v.Spec.Class) == x.Name && v.Kept(d.r.Stack) && !d.data.ends[v.Ref()] && d.desired[v.Ref()] == nil && (v.Spec.Of.IsZero() || d.desired[v.Spec.Of] == nil) {
				d.release(before, object.ReasonRelease)
				return true
			}
		}
	}
	return false
}

// hasData reports whether a set has any data.
func (d *differ) hasData(set object.Ref) bool {
	for x := range d.v.VolumesOf(set) {
		if !x.Destroyed() {
			return true
		}
	}
	return false
}

// separateWriters makes pods that write data end before other pods get it under its other name, as a
// volume or as a host_path: they end in a wave of their own right before. It
// returns the number of waves.
func (d *differ) separateWriters(waves int) int {
	list := slices.Clone(d.data.imported)
	for x := range state.All[*object.PersistentVolume](d.v, object.KindVolume) {
		if x.Spec.Source.Imported && !x.Destroyed() {
			list = append(list, x)
		}
	}
	type writes func(object.Object) bool
	var handovers [][2]writes // from those that write it under one name to those under the other
	uses := func(x *object.PersistentVolume) writes {
		return func(o object.Object) bool { return object.UsesVolume(o, x) }
	}
	for _, x := range list {
		hosts := func(o object.Object) bool {
			t := object.TemplateOf(o)
			return t != nil && object.SameDirectory(t.WritesDirectories(), []string{x.Spec.Source.Path}) != ""
		}
		handovers = append(handovers, [2]writes{hosts, uses(x)}, [2]writes{uses(x), hosts})
	}
	for _, x := range d.data.carried {
		handovers = append(handovers, [2]writes{uses(x[0]), uses(x[1])})
	}
	first := 0
	var ends []*object.PlannedChange
	for _, names := range handovers {
		begins := 0
		for _, c := range d.made {
			if c.Op() != object.OpDelete && names[1](c.After.Object) && (begins == 0 || c.Wave < begins) {
				begins = c.Wave
			}
		}
		if begins == 0 {
			continue
		}
		for _, c := range d.made {
			if c.Op() != object.OpDelete || !names[0](c.Before.Object) {
				continue
			}
			if first == 0 || begins < first {
				first = begins
			}
			if !slices.Contains(ends, c) {
				ends = append(ends, c)
			}
		}
	}
	if len(ends) == 0 {
		return waves
	}
	for _, c := range d.made {
		if slices.Contains(ends, c) {
			c.Wave = first
		} else if c.Wave >= first {
			c.Wave++
		}
	}
	return d.renumberWaves()
}

// renumberWaves removes gaps between the waves and returns how many there are.
func (d *differ) renumberWaves() int {
	var used []int
	for _, c := range d.made {
		used = append(used, c.Wave)
	}
	slices.Sort(used)
	used = slices.Compact(used)
	for _, c := range d.made {
		c.Wave, _ = slices.BinarySearch(used, c.Wave)
		c.Wave++
	}
	return len(used)
}
