package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A pod that is ready or has succeeded leaves a marker in each volume that it writes. Every later pod in
// its place has to find that marker, unless a plan has given the data up.

// dataPlace is a path in one pod of a block, whatever the block, its volume and the pod are called.
type dataPlace struct {
	app    string
	start  string // the label that changes when the configuration confirms a fresh start
	member string // the ordinal in a stateful set, or the node in a daemon set
	path   string
}

// marker is what a pod has written.
type marker struct {
	volume   string // its ID
	workload object.Ref
	// orphaned is set once the workload did not exist. Only one of the same name has to find the marker then.
	orphaned bool
}

// placeOf is a place under one name of its workload.
type placeOf struct {
	dataPlace
	workload object.Ref
}

// workloadOf returns the declared object that a pod belongs to.
func workloadOf(v *state.Snapshot, p *object.Pod) object.Ref {
	if owner, ok := v.Get(p.Owner); ok && !owner.Head().Owner.IsZero() {
		return owner.Head().Owner
	}
	return cmp.Or(p.Owner, p.Ref())
}

func dataPlaceOf(v *state.Snapshot, p *object.Pod, path string) dataPlace {
	at := dataPlace{app: cmp.Or(p.Labels["app"], workloadOf(v, p).String()), start: p.Labels["start"], path: path}
	switch p.Owner.Kind {
	case object.KindStatefulSet:
		at.member = strconv.Itoa(p.Spec.Ordinal)
	case object.KindDaemonSet:
		at.member = p.Spec.Node
	}
	return at
}

// writeMarkers lets a process write its markers.
func (w *world) writeMarkers(x *process) {
	for _, to := range x.writes {
		w.markers[to.at] = marker{volume: to.id, workload: x.workload}
		w.lastWritten[placeOf{to.at, x.workload}] = to.id
		w.disks.write(to.id, to.source)
	}
}

// markersAreFound holds whenever a machine starts a pod.
func (w *world) markersAreFound(x *process) error {
	for _, to := range x.writes {
		m, written := w.markers[to.at]
		if !written || m.workload != x.workload && (m.orphaned || stackOf(w.state(), m.workload) != stackOf(w.state(), x.workload)) {
			continue // another stack may declare a released block under another name, beside the old one
		}
		if m.workload != x.workload && isStaying(w.state(), m.workload) {
			continue // a saved plan from before a rename has created a second workload beside it
		}
		if w.lastWritten[placeOf{to.at, x.workload}] == to.id {
			continue // it returns to its own data, after a workload of another name has had other data in its place
		}
		if first, ok := (&object.VolumeSource{ID: to.id}).FirstRef(); ok && w.startsEmpty[first.Name] {
			continue // the configuration has asked for this empty volume
		}
		if w.counts["marker checked"]++; m.volume != to.id {
			return fmt.Errorf("%s has the volume %s at %s, and %s wrote to %s there", x.pod, to.id, to.at.path, m.workload, m.volume)
		}
	}
	return nil
}

// giveUpMarkers forgets the markers in the volumes that a plan says it destroys, and notes the empty starts
// that its configuration confirms.
func (w *world) giveUpMarkers(before *state.Snapshot, applied *proposal) {
	for _, m := range applied.imports {
		w.startsEmpty[m.Ref.Name] = w.startsEmpty[m.Ref.Name] || m.Empty
	}
	p := applied.plan
	for i := range p.Changes {
		if x, ok := state.Find[*object.PersistentVolume](before, p.Changes[i].Ref); ok && p.Changes[i].Op() == object.OpDelete {
			w.givenUp[x.Spec.Source.DataID()] = true
			w.forgetMarkers(x)
		}
	}
}

func (w *world) forgetMarkers(x *object.PersistentVolume) {
	maps.DeleteFunc(w.markers, func(_ dataPlace, m marker) bool { return m.volume == x.Spec.Source.DataID() })
}

// followMarkers follows the workloads of the markers through renames and deletions.
func (w *world) followMarkers(v *state.Snapshot, events []state.Event) {
	for i := range events {
		if x, ok := events[i].Before.(*object.PersistentVolume); ok && events[i].After == nil {
			w.followKeptData(v, x)
		}
		if x, ok := events[i].After.(*object.PersistentVolume); ok && x.Destroyed() && w.givenUp[x.Spec.Source.DataID()] {
			w.forgetMarkers(x) // a pod may have written between the apply and its wave
			delete(w.givenUp, x.Spec.Source.DataID())
		}
		w.require("a revert destroys no data", w.revertKeepsData(&events[i]))
		w.followSecondSet(v, &events[i])
		w.followRenamedData(&events[i])
		w.followMovedData(v, &events[i])
		if e := &events[i]; e.After == nil && e.Ref.Kind.HasPods() {
			for at, m := range w.markers {
				if m.workload == e.Ref {
					heir := workloadWithApp(v, e.Before.Head(), at.app)
					if id, ok := w.lastWritten[placeOf{at, e.Ref}]; ok && isCreatedIn(events, heir) && !w.returnsInPlaceOf(v, placeOf{at, heir}, e.Ref) { // a rename
						w.lastWritten[placeOf{at, heir}] = id
					}
					m.workload, m.orphaned = cmp.Or(heir, m.workload), heir.IsZero()
					w.markers[at] = m
				}
			}
		}
	}
}

// returnsInPlaceOf reports whether a workload that has had data of its own is created again while another is deleted,
// without being its new name.
func (w *world) returnsInPlaceOf(v *state.Snapshot, heir placeOf, deleted object.Ref) bool {
	rev, ok := v.NewestRevision(stackOf(v, heir.workload))
	return ok && w.lastWritten[heir] != "" &&
		!slices.ContainsFunc(rev.Spec.Changes, func(c object.RevisionChange) bool { return c.Ref == heir.workload && c.From == deleted })
}

func isCreatedIn(events []state.Event, r object.Ref) bool {
	return slices.ContainsFunc(events, func(e state.Event) bool { return e.Ref == r && e.Op == object.OpCreate })
}

// followSecondSet notes a new volume of a set that exists beside a workload of another stack with the same block. Such
// a set has data of its own, even if its pod starts only after that workload has changed its stack.
func (w *world) followSecondSet(v *state.Snapshot, e *state.Event) {
	x, _ := e.After.(*object.PersistentVolume)
	if x == nil || e.Op != object.OpCreate {
		return
	}
	set, ok := state.Find[object.Workload](v, x.Spec.Of)
	if !ok {
		return
	}
	for at, m := range w.markers {
		if other, exists := v.Get(m.workload); exists && at.app == set.Template().Labels["app"] && other.Head().Stack != set.Head().Stack {
			w.startsEmpty[x.Name] = true
		}
	}
}

// followRenamedData forgets the markers of a deleted set when another set is renamed to its name: that
// one brings its own data.
func (w *world) followRenamedData(e *state.Event) {
	before, _ := e.Before.(*object.PersistentVolume)
	after, _ := e.After.(*object.PersistentVolume)
	if before == nil || after == nil || before.Spec.Of.IsZero() || before.Spec.Of == after.Spec.Of {
		return
	}
	member := strconv.Itoa(after.Spec.Member)
	if after.Spec.Of.Kind.PerNode() {
		member = after.Spec.Node
	}
	maps.DeleteFunc(w.markers, func(at dataPlace, m marker) bool {
		return m.orphaned && m.workload == after.Spec.Of && m.volume != after.Spec.Source.DataID() && at.member == member
	})
}

// followMovedData lets a new set count the data of a deleted one as its own, if a moved block gives it that.
func (w *world) followMovedData(v *state.Snapshot, e *state.Event) {
	x, _ := e.After.(*object.PersistentVolume)
	if x == nil || e.Op != object.OpCreate {
		return
	}
	old, ok := state.Find[*object.PersistentVolume](v, x.Spec.From)
	if !ok {
		return
	}
	for place, id := range maps.Clone(w.lastWritten) {
		if heir := (placeOf{place.dataPlace, x.Spec.Of}); place.workload == old.Spec.Of && id == x.Spec.Source.DataID() && w.lastWritten[heir] == "" {
			w.lastWritten[heir] = id
		}
	}
}

// followKeptData gives the markers of a deleted set to the set that a moved block has given its data for good.
func (w *world) followKeptData(v *state.Snapshot, former *object.PersistentVolume) {
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if _, owned := v.Get(x.Spec.Of); !owned || x.Destroyed() || x.Spec.Source.DataID() != former.Spec.Source.DataID() {
			continue
		}
		for at, m := range w.markers {
			if m.orphaned && m.workload == former.Spec.Of && m.volume == x.Spec.Source.DataID() {
				w.markers[at] = marker{volume: m.volume, workload: x.Spec.Of}
			}
		}
	}
}

// isStaying reports whether a workload exists, and the newest revision of its stack does not mention it.
func isStaying(v *state.Snapshot, workload object.Ref) bool {
	s, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: stackOf(v, workload)})
	if !ok {
		return false
	}
	rev, ok := state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(s.Name, s.Spec.Revision)})
	return ok && !slices.ContainsFunc(rev.Spec.Changes, func(c object.RevisionChange) bool { return c.Ref == workload || c.From == workload })
}

func stackOf(v *state.Snapshot, r object.Ref) string {
	if o, ok := v.Get(r); ok {
		return o.Head().Stack
	}
	return ""
}

// workloadWithApp returns the workload that has taken the place of a deleted one in its stack, if there is one.
func workloadWithApp(v *state.Snapshot, deleted *object.Meta, app string) object.Ref {
	for o := range v.List(deleted.Kind) {
		if t := object.TemplateOf(o); t != nil && t.Labels["app"] == app && o.Head().Stack == deleted.Stack {
			return o.Ref()
		}
	}
	return object.Ref{}
}

// revertKeepsData checks that a volume has no marker when a revert destroys it as unused.
func (w *world) revertKeepsData(e *state.Event) error {
	before, _ := e.Before.(*object.PersistentVolume)
	after, _ := e.After.(*object.PersistentVolume)
	if before == nil || after == nil || before.Spec.Unused || !after.Spec.Unused {
		return nil
	}
	for _, m := range w.markers {
		if m.volume == after.Spec.Source.DataID() {
			return fmt.Errorf("a ready pod has written to %s", e.Ref)
		}
	}
	return nil
}
