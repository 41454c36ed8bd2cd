package object

import (
	"slices"
	"strconv"
	"time"
)

// What a plan that destroys a stack does with its data.
const (
	DataKeep    = "keep"    // it stays, for the next stack of that name
	DataDestroy = "destroy" // it goes, and can be restored for a while
)

// DataChange is what becomes of a volume.
type DataChange struct {
	Volume  Ref       `json:"volume"`
	What    string    `json:"what"` // one of DataChanges
	Size    Bytes     `json:"size"`
	Node    string    `json:"node,omitempty"`
	Of      Ref       `json:"of,omitzero"`      // the workload for whose pods it was made
	Used    Bytes     `json:"used,omitempty"`   // how much is in it
	Written time.Time `json:"written,omitzero"` // when that was written last
	Until   time.Time `json:"until,omitzero"`   // how long it can be restored once it is destroyed

	Backup time.Time `json:"backup,omitzero" older:"omit"` // of its newest backup
}

// What becomes of a volume.
const (
	DataNew       = "new"
	DataImported  = "imported"  // a directory that was there before becomes one
	DataTaken     = "taken"     // it was there, and a pod gets it
	DataKept      = "kept"      // what used it goes
	DataDestroyed = "destroyed" // it goes itself
)

// DataChanges are all of them, as the schema of a plan's JSON has them.
var DataChanges = []string{DataNew, DataImported, DataTaken, DataKept, DataDestroyed}

// DataRoom is how much room is left for volumes of a class on a node; Node is "" if all
// nodes reach it.
type DataRoom struct {
	Node  string `json:"node,omitempty"`
	Class string `json:"class"`
	Left  Bytes  `json:"left"`
}

// Undecided returns the volumes with a place on some storage that a plan leaves without what used
// them, if it destroys a stack and its author has not said what is to become of data.
func (p *Plan) Undecided() []DataChange {
	if p.Cause != "destroy" || p.Data != "" {
		return nil
	}
	return slices.DeleteFunc(p.DataThat(DataKept), func(x DataChange) bool { return x.Node == "" })
}

// DataThat returns the volumes of which one thing becomes.
func (p *Plan) DataThat(what string) []DataChange {
	var out []DataChange
	for _, x := range p.Forecast.Data {
		if x.What == what {
			out = append(out, x)
		}
	}
	return out
}

// Kept returns whether a volume is there for the next declaration of its name in a stack, or
// for the members of a set: the stack's data, whether a configuration declares it or not.
func (o *PersistentVolume) Kept(stack string) bool {
	return stack != "" && !o.Destroyed() && (o.Stack == stack || o.Stack == "" && o.Spec.Stack == stack)
}

// Destroyed reports whether the volume is meant to go.
func (o *PersistentVolume) Destroyed() bool { return !o.Spec.Destroyed.IsZero() }

// Bare returns the volume as a configuration declares it, without what the masters filled in.
// A former state of a volume that is gone says nothing of where the next one lies.
func (o *PersistentVolume) Bare() *PersistentVolume {
	c := *o
	c.Spec = PersistentVolumeSpec{Size: o.Spec.Size, Class: o.Spec.Class, Shared: o.Spec.Shared, Backup: o.Spec.Backup, Stack: o.Spec.Stack, Of: o.Spec.Of, Member: o.Spec.Member, As: o.Spec.As}
	return &c
}

// UsesVolume reports whether pods of a workload mount a volume.
func UsesVolume(o Object, x *PersistentVolume) bool {
	t := TemplateOf(o)
	if t == nil {
		return false
	}
	if set, ok := o.(*StatefulSet); ok && set.Ref() == x.Spec.Of && x.Spec.Member >= set.Replicas() {
		return false
	}
	for _, v := range t.Persistent() {
		if v.Volume == "" && o.Ref() == x.Spec.Of && v.Name == x.Spec.As || v.Volume == x.Name && o.Head().Namespace == x.Namespace {
			return true
		}
	}
	return false
}

// MemberName returns the name of a member of a stateful set.
func MemberName(set string, number int) string { return set + "-" + strconv.Itoa(number) }

// MemberVolume returns the name of a volume that is made for a pod: the pod's, and that which the
// volume has in the pod.
func MemberVolume(pod, volume string) string {
	const most = 63
	name := pod + "-" + volume
	if len(name) > most {
		name = name[:most-9] + "-" + Digest(name)[:8]
	}
	return name
}
