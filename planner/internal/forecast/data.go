package forecast

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// dataChanges returns what happens to the volumes of a scope between two states, ordered by name.
func dataChanges(before, after *state.Snapshot, s scope) []object.DataChange {
	var out []object.DataChange
	names, carried := map[string]object.Ref{}, map[object.Ref]bool{} // by the ID of the data; volumes whose data gets another name
	for x := range state.All[*object.PersistentVolume](before, object.KindVolume) {
		if x.Spec.Source.ID != "" && !x.Destroyed() {
			names[x.Spec.Source.DataID()] = x.Ref()
		}
	}
	for x := range state.All[*object.PersistentVolume](after, object.KindVolume) {
		was, there := state.Find[*object.PersistentVolume](before, x.Ref())
		if there && was.Spec.Source.ID != "" && was.Spec.Source.DataID() != x.Spec.Source.DataID() {
			there = false // another volume of that name
		}
		if x.Destroyed() {
			if c, ok := destroyedVolume(before, x); ok {
				out = append(out, c)
			}
			continue
		}
		c := changeOf(x)
		if from, ok := names[x.Spec.Source.DataID()]; ok && !there {
			c.What, carried[from] = object.DataTaken, true
			out = append(out, c)
			continue
		}
		switch {
		case !there && x.Spec.Source.Imported:
			c.What = object.DataImported
		case !there:
			c.What = object.DataNew
		case !isUsed(before, was) && isUsed(after, x):
			c.What = object.DataTaken
		case isUsed(before, was) && !isUsed(after, x):
			c.What = object.DataKept
		default:
			continue
		}
		out = append(out, c)
	}
	out = slices.DeleteFunc(out, func(c object.DataChange) bool {
		return carried[c.Volume] || !s[c.Of] && !s.hasVolume(before, c.Volume) && !s.hasVolume(after, c.Volume)
	})
	if len(out) == 0 {
		return nil
	}
	slices.SortStableFunc(out, func(a, b object.DataChange) int { return a.Volume.Compare(b.Volume) })
	return out
}

// withKeptData adds the volumes that earlier plans have left to those that a destroy leaves undecided, since
// the decision covers them, too.
func withKeptData(v *state.Snapshot, p *object.Plan, list []object.DataChange) []object.DataChange {
	if len((&object.Plan{Cause: p.Cause, Data: p.Data, Forecast: object.Forecast{Data: list}}).Undecided()) == 0 {
		return list
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if c := changeOf(x); x.Kept(p.Stack) && !isUsed(v, x) {
			c.What = object.DataKept
			list = append(list, c)
		}
	}
	slices.SortStableFunc(list, func(a, b object.DataChange) int { return a.Volume.Compare(b.Volume) })
	return slices.CompactFunc(list, func(a, b object.DataChange) bool { return a.Volume == b.Volume })
}

func changeOf(x *object.PersistentVolume) object.DataChange {
	c := object.DataChange{Volume: x.Ref(), Size: x.Spec.Size, Node: x.Spec.Node, Of: x.Spec.Of, Used: x.Status.Data.Used, Written: x.Status.Data.Written}
	if saved := x.NewestBackup(); saved != nil {
		c.Backup = saved.Time
	}
	return c
}

// destroyedVolume returns the change for a volume that will be deleted, under its name from before;
// false if it was destroyed already.
func destroyedVolume(before *state.Snapshot, x *object.PersistentVolume) (object.DataChange, bool) {
	c := changeOf(x)
	if x.Spec.Was != "" {
		c.Volume.Name = x.Spec.Was
	}
	was, there := state.Find[*object.PersistentVolume](before, c.Volume)
	if !there || was.Destroyed() || was.Spec.Source.DataID() != x.Spec.Source.DataID() {
		return c, false
	}
	c.What, c.Until = object.DataDestroyed, x.Spec.Until
	return c, true
}

// isUsed reports whether a volume is declared by a stack or mounted by a pod that continues to run.
func isUsed(v *state.Snapshot, x *object.PersistentVolume) bool {
	if x.Stack != "" {
		return true
	}
	for p := range v.PodsMounting(x.Ref()) {
		if !p.Spec.Stop {
			return true
		}
	}
	return false
}

// leastRoom returns the node and class with the least room left, of those that get new volumes; nil
// if none does, or none reports its room.
func leastRoom(after *state.Snapshot, changes []object.DataChange) *object.DataRoom {
	type place struct{ node, class string }
	used, gets := map[place]object.Bytes{}, map[place]string{}
	fresh := map[object.Ref]bool{}
	for _, c := range changes {
		fresh[c.Volume] = c.What == object.DataNew
	}
	for x := range state.All[*object.PersistentVolume](after, object.KindVolume) {
		if x.Spec.Node == "" {
			continue
		}
		at := place{x.OnDisk(), object.ClassName(x.Spec.Class)}
		used[at] += x.Spec.Size
		if fresh[x.Ref()] && !x.Destroyed() {
			gets[at] = x.Spec.Node
		}
	}
	var least *object.DataRoom
	for _, at := range slices.SortedFunc(maps.Keys(gets), func(a, b place) int {
		return slices.Compare([]string{a.node, a.class}, []string{b.node, b.class})
	}) {
		n, ok := state.Find[*object.Node](after, object.Ref{Kind: object.KindNode, Name: gets[at]})
		if !ok {
			continue
		}
		if all, says := n.Status.Room[at.class]; says && (least == nil || all-used[at] < least.Left) {
			least = &object.DataRoom{Node: at.node, Class: at.class, Left: all - used[at]}
		}
	}
	return least
}
