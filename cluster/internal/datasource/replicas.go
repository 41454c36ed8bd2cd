package datasource

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// replicate changes the choices for a set whose members have the same data. Members with current data keep it, and
// the others copy from them. Only if there is no such member does one get older data. A user may have named a
// source for the volume x.
func (d *Decision) replicate(x *object.PersistentVolume, named source) {
	seed, newest := d.newestMember()
	if name := d.awaitMembers(x); name != "" && d.request == nil {
		d.choices[0].waits = name + " may have newer data, and the set has yet to create its member"
		return
	}
	if named.exists() {
		choosesSource := !d.request.From.IsZero() || d.request.ID != "" || d.request.Replay
		if choosesSource || named.disk != nil {
			seed = x.Spec.Member
		}
	}
	d.setAsideOtherHistories()
	holders := d.holders()
	unfinished := slices.DeleteFunc(slices.Clone(d.survivors), func(y *object.PersistentVolume) bool {
		return slices.Contains(holders, y.Spec.Member) || !y.Rejoining()
	})
	doubt := ""
	switch {
	case len(holders) == 0 && seed < 0:
		return
	case len(holders) == 0:
		for _, y := range unfinished {
			doubt = y.Name + " may have finished copying newer data, but its pod has not been ready"
			d.choices = append(d.choices, &choice{volume: y})
		}
		holders = []int{d.passDumpsToFirst(seed)}
		d.survivors = nil
	case newest.backup != nil && !slices.ContainsFunc(holders, func(member int) bool { return !wasUnready(newest.backup, member) }):
		doubt = fmt.Sprintf("%s may be newer than the surviving members, which were not ready at that time", newest)
	}
	restores := len(d.holders()) == 0
	for _, c := range d.choices {
		if !slices.Contains(holders, c.volume.Spec.Member) {
			if !restores && !c.rejoin { // its older data does not matter
				c.others, c.waits = nil, ""
			}
			c.from, c.rejoin, c.empty = source{}, true, false
		}
		if c.waits = cmp.Or(c.waits, doubt); doubt != "" && !restores {
			c.others = append(c.others, newest)
		}
	}
}

// setAsideOtherHistories lets a member copy from the others if its own data is from before their restore. That data may
// have writes which their backup lacked, so a person has to confirm it.
func (d *Decision) setAsideOtherHistories() {
	for _, c := range d.choices {
		found := c.from
		if found.isCurrent() && slices.ContainsFunc(d.survivors, func(y *object.PersistentVolume) bool { return WentBackAfter(y, found.version) }) {
			c.prefer(source{})
			c.rejoin, c.waits = true, fmt.Sprintf("another member was restored from a backup, and %s may have writes that it lacks", found)
		}
	}
}

// WentBackAfter reports whether a volume was restored from a backup after the history of some data began.
func WentBackAfter(x *object.PersistentVolume, data object.DataVersion) bool {
	return x.Spec.Restoration != nil && x.Spec.Restoration.Backup != nil && x.Spec.Source.Restored.After(data.Restored)
}

// awaitMembers returns the name of found data that a member will adopt, or "". The set is then newer than the state
// from which the cluster was recovered.
func (d *Decision) awaitMembers(x *object.PersistentVolume) (name string) {
	set, _ := state.Find[*object.StatefulSet](d.s.v, x.Spec.Of)
	for member := range set.Replicas() {
		ref := object.NewOwnVolume(set.Ref(), member, "", &object.Volume{Name: x.Spec.As}).Ref()
		has := func(y *object.PersistentVolume) bool { return y.Spec.Member == member }
		if y, ok := state.Find[*object.PersistentVolume](d.s.v, ref); ok && y.Unclaimed() && !slices.ContainsFunc(membersOf(d.s.v, x), has) {
			name, d.members = y.Name, member+1
		}
	}
	return name
}

// runs reports whether the set has the member of a volume. The kept data of the others is outdated.
func (d *Decision) runs(x *object.PersistentVolume) bool {
	set, _ := state.Find[*object.StatefulSet](d.s.v, x.Spec.Of)
	return x.Spec.Member < set.Replicas() || set.Replicas() == 0
}

// holders returns the members all of whose volumes have current data, or are getting the data of the set.
func (d *Decision) holders() []int {
	whole := map[int]bool{}
	note := func(x *object.PersistentVolume, has bool) {
		had, seen := whole[x.Spec.Member]
		whole[x.Spec.Member] = has && d.runs(x) && (had || !seen)
	}
	for _, y := range d.survivors {
		unused := y.Spec.Source.Rejoin && y.Status.InUse.IsZero()
		missing := d.request != nil && isMissing(y) // without a request, the set waits for its disk
		downloading := y.Refilling() && !y.AwaitsSource()
		intact := !unused && !missing && d.s.hasData(y)
		note(y, downloading || intact)
	}
	for _, c := range d.choices {
		note(c.volume, c.from.isCurrent())
	}
	maps.DeleteFunc(whole, func(_ int, has bool) bool { return !has })
	return slices.Sorted(maps.Keys(whole))
}

// canDonate reports whether a holder has all of its data on ready nodes now, so that another member can copy it.
func (d *Decision) canDonate(member int) bool {
	absent := func(x *object.PersistentVolume) bool {
		return !d.s.hasData(x) || d.s.node(x.Spec.Node).Status.Condition != object.NodeReady
	}
	return !slices.ContainsFunc(d.survivors, func(y *object.PersistentVolume) bool { return y.Spec.Member == member && absent(y) }) &&
		!slices.ContainsFunc(d.choices, func(c *choice) bool { return c.volume.Spec.Member == member && absent(c.from.disk) })
}

// newestMember returns the member whose volumes all have a source and that has the newest data, or -1. A member is
// as old as its oldest source, which is returned too. One that was not ready at its backup comes last.
func (d *Decision) newestMember() (member int, newest source) {
	compare := func(a source, of int, b source, other int) int {
		rank := func(s source, member int) int {
			switch {
			case !s.exists():
				return 0
			case s.backup != nil && wasUnready(s.backup, member):
				return 1
			case !s.isCurrent():
				return 2
			}
			return 3
		}
		return cmp.Or(cmp.Compare(rank(a, of), rank(b, other)), a.lastCurrent().Compare(b.lastCurrent()))
	}
	oldest := map[int]source{}
	for _, c := range d.choices {
		m := c.volume.Spec.Member
		if was, seen := oldest[m]; d.runs(c.volume) && (!seen || compare(c.from, m, was, m) < 0) {
			oldest[m] = c.from
		}
	}
	member = -1
	for _, m := range slices.Sorted(maps.Keys(oldest)) {
		if compare(oldest[m], m, newest, member) > 0 {
			member, newest = m, oldest[m]
		}
	}
	return member, newest
}

func wasUnready(c *object.BackupCopy, member int) bool {
	return slices.Contains(strings.Fields(c.Unready), strconv.Itoa(member))
}
