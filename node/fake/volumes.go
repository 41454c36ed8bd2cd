package fake

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// volumes has the sizes of a node's persistent volumes. Node.mu guards all fields except exist.
type volumes struct {
	all   map[object.Ref]*object.VolumeReport
	dirty map[object.Ref]bool
	once  *sync.Once
	exist chan struct{} // closed when the masters have volumes or classes for the node

	copying  Copying
	incoming map[object.Ref]*object.PersistentVolume // those that the node is copying
	copied   map[string]object.VolumeData            // the data of copies that nothing has used yet, by ID
}

func newVolumes() volumes {
	return volumes{all: map[object.Ref]*object.VolumeReport{}, dirty: map[object.Ref]bool{}, once: &sync.Once{}, exist: make(chan struct{}),
		incoming: map[object.Ref]*object.PersistentVolume{}, copied: map[string]object.VolumeData{}}
}

// found closes exist if the masters have something to watch.
func (v *volumes) found(storage bool) {
	if storage {
		v.once.Do(func() { close(v.exist) })
	}
}

// changed returns changes that were not returned before.
func (v *volumes) changed() []object.VolumeReport {
	var out []object.VolumeReport
	for _, ref := range slices.SortedFunc(maps.Keys(v.dirty), object.Ref.Compare) {
		if x := v.all[ref]; x != nil {
			out = append(out, *x)
		}
	}
	clear(v.dirty)
	return out
}

// requeue adds changes that could not be delivered.
func (v *volumes) requeue(list []object.VolumeReport) {
	for _, x := range list {
		v.dirty[reportKey(&x)] = true
	}
}

// get returns an incarnation of a volume; a new one gets the data that the masters know.
func (v *volumes) get(ref object.Ref, id string, data object.VolumeData) *object.VolumeReport {
	x := v.all[ref]
	if x == nil || x.ID != id {
		if copied, ok := v.copied[id]; ok {
			data = copied
			delete(v.copied, id)
		}
		x = &object.VolumeReport{Ref: ref, ID: id, Data: data}
		v.all[ref] = x
	}
	return x
}

// writeVolumes simulates the writes of a pod that has become ready to its volumes; Node.mu is held.
func (n *Node) writeVolumes(ref object.Ref, p *pod) {
	for i := range p.volumes {
		v := &p.volumes[i]
		if v.ReadOnly {
			continue
		}
		size := object.Bytes(0)
		for _, c := range p.spec.Containers {
			b, ok := n.script[c.Image]
			if !ok {
				b = n.script[""]
			}
			size = max(size, b.Writes)
		}
		x := n.data.get(v.Ref(ref.Namespace), v.Source.ID, object.VolumeData{})
		x.Data.Used = max(x.Data.Used, cmp.Or(size, 1<<20))
		x.Data.Written, x.Data.Measured = now(), now()
		n.data.dirty[x.Ref] = true
	}
}

// watchVolumes carries out tasks for volumes, once there are volumes.
func (n *Node) watchVolumes(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-n.data.exist:
	}
	for ctx.Err() == nil {
		// An error ends the connection; the next one lists all volumes again.
		_ = n.cfg.Masters.WatchVolumes(ctx, n.cfg.Name, 0, func(e object.WatchEvent) error {
			if x, ok := e.Object.Object.(*object.PersistentVolume); ok {
				n.reconcileVolume(x)
			}
			if e.Op == object.WatchDelete {
				n.mu.Lock()
				delete(n.data.all, e.Ref)
				delete(n.data.incoming, e.Ref)
				n.mu.Unlock()
			}
			return nil
		})
		if !n.pause(ctx, time.Second) {
			return
		}
	}
}

// reconcileVolume carries out the task of a volume, if it has one.
func (n *Node) reconcileVolume(o *object.PersistentVolume) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.receive(o); o.Spec.Source.ID == "" || o.Moving() && o.Spec.Node != n.cfg.Name {
		return
	}
	x, t := n.data.get(o.Ref(), o.Spec.Source.ID, o.Status.Data), o.Spec.Task
	if t == nil || !t.Granted || t.ID == o.Status.Data.Done {
		return
	}
	if t.ID != x.Data.Done {
		carryOut(&x.Data, t)
		transfer(&x.Data, o, t)
	}
	n.data.dirty[x.Ref] = true
	n.kick()
}

// carryOut changes the data of a volume like a task does.
func carryOut(d *object.VolumeData, t *object.VolumeTask) {
	d.Done, d.Trouble, d.Measured, d.Saved = t.ID, "", now(), nil
	if t.Backup != nil {
		return
	}
	at := slices.IndexFunc(d.Snapshots, func(s object.SnapshotOfData) bool { return s.Name == t.Snapshot })
	d.Snapshots = slices.Clone(d.Snapshots) // a report with it may be in progress
	switch t.Do {
	case object.VolumeSnapshot:
		if at < 0 {
			d.Snapshots = append(d.Snapshots, object.SnapshotOfData{Name: t.Snapshot, Size: d.Used, Time: now()})
		}
	case object.VolumeRestore:
		if at < 0 {
			d.Trouble = "restore failed: there is no snapshot " + t.Snapshot
			return
		}
		before := object.SnapshotOfData{Name: "before-restore-" + t.Asked.UTC().Format("20060102-150405.000"), Size: d.Used, Time: now()}
		d.Used, d.Written = d.Snapshots[at].Size, now()
		d.Snapshots = append(d.Snapshots, before)
	case object.VolumeForget:
		if at >= 0 {
			d.Snapshots = slices.Delete(d.Snapshots, at, at+1)
		}
	case object.VolumePurge:
		*d = object.VolumeData{Done: t.ID, Measured: now()}
	}
}

// transfer changes the data of a volume like a task with the store of a backup does. Nothing is stored.
func transfer(d *object.VolumeData, o *object.PersistentVolume, t *object.VolumeTask) {
	switch {
	case t.Backup == nil:
	case t.Backup.Refill:
		d.Used, d.Written, d.Snapshots = t.Backup.Copy.Size, now(), nil
	case t.Do == object.VolumeFetch:
		d.Snapshots = append(slices.Clip(d.Snapshots), object.SnapshotOfData{Name: t.Snapshot, Size: t.Backup.Copy.Size, Time: now()})
	default:
		d.Saved = &object.BackupCopy{ID: fmt.Sprintf("%x", sha256.Sum256([]byte(t.ID))), Volume: o.Ref(), Time: now(), Size: d.Used}
	}
}
