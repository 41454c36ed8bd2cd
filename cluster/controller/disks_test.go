package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// disks is what the binder of a world knows of volumes: that one pod at a time writes one, and
// that data stays on its node.
type disks struct {
	v     *state.Snapshot
	taken map[object.Ref]bool
}

// fit returns the node on which the volumes of a pod lie, "" if any will do, and whether the pod
// can have them now.
func (d *disks) fit(p *object.Pod) (node string, free bool) {
	for i := range p.Spec.Volumes {
		m := &p.Spec.Volumes[i]
		x, ok := state.Find[*object.PersistentVolume](d.v, m.Ref(p.Namespace))
		if !ok || !x.Spec.Destroyed.IsZero() || x.Spec.Source.ID == "" || x.Resting() && x.Spec.Task.Disturbs(m) || !m.ReadOnly && d.taken[x.Ref()] {
			return "", false
		}
		h, problem := state.Find[*object.Pod](d.v, object.Ref{Kind: object.KindPod, Namespace: x.Namespace, Name: x.Spec.Writer.Pod})
		if problem && h.Created == x.Spec.Writer.Created && h.Created != p.Created && !m.ReadOnly {
			return "", false
		}
		if at := x.OnDisk(); at != "" {
			node = at
		}
	}
	return node, true
}

// give notes whose the volumes of a pod are that has been bound.
func (d *disks) give(p *object.Pod, c *object.Changeset) {
	p.Spec.Volumes = append([]object.PodVolume(nil), p.Spec.Volumes...)
	for i := range p.Spec.Volumes {
		m := &p.Spec.Volumes[i]
		x, _ := state.Find[*object.PersistentVolume](d.v, m.Ref(p.Namespace))
		m.Source = x.Spec.Source
		after := x.Clone().(*object.PersistentVolume)
		if after.Spec.Node == "" {
			after.Spec.Node = p.Spec.Node
		}
		if !m.ReadOnly {
			after.Spec.Writer = object.VolumeWriter{Pod: p.Name, Created: p.Created}
			d.taken[x.Ref()] = true
		}
		c.Update(x, after)
	}
}

// copyTime is how long nodes take for a volume's task.
const copyTime = 5 * time.Second

// runVolumeTasks lets the nodes carry out the tasks of volumes, and fails if a pod writes one
// meanwhile. It returns when something next happens.
func (w *world) runVolumeTasks(c *object.Changeset) (next time.Time) {
	for x := range state.All[*object.PersistentVolume](w.view(), object.KindVolume) {
		t := x.Spec.Task
		if t == nil || !t.Granted || t.ID == x.Status.Data.Done || w.dead[x.Spec.Node] {
			continue
		}
		for p := range w.view().PodsMounting(x.Ref()) {
			if t.Disturbs(&p.Spec.Volumes[0]) && p.Spec.Node != "" && !p.Terminal() {
				w.t.Fatalf("%s is written by %s during %s:\n%s", x.Name, p.Name, t.Do, w.dump())
			}
		}
		if end := t.Asked.Add(copyTime); w.now.Before(end) {
			if next.IsZero() || end.Before(next) {
				next = end
			}
			continue
		}
		after := x.Clone().(*object.PersistentVolume)
		after.Status.Data.Done, after.Status.Data.Took, after.Status.Data.Trouble = t.ID, object.Duration(copyTime), ""
		if t.Snapshot == "fails" {
			after.Status.Data.Trouble = t.Do + " failed: no space left"
		}
		if t.Do == object.VolumeBackUp {
			after.Status.Data.Saved = &object.BackupCopy{ID: t.ID, Time: w.now}
		}
		c.UpdateStatus(x, after)
	}
	return next
}
