package object

import (
	"path"
	"slices"
	"strings"
	"time"
)

// BackupSnapshot is the name of the snapshot through which a lost volume gets the data of its backup.
const BackupSnapshot = "from-backup"

// FromBackup returns a volume whose node is gone for good as one that gets the data of its newest backup. The
// node of its next pod restores that before the pod starts. ok is false if the volume has no backup.
func (o *PersistentVolume) FromBackup(now time.Time) (after *PersistentVolume, ok bool) {
	saved := o.NewestBackup()
	// Teams can write the status of their volumes, so it is no permission to read the data of others.
	if saved == nil || o.Destroyed() || !o.Refilling() && saved.Volume.Namespace != o.Namespace {
		return nil, false
	}
	after = o.Detached(now)
	after.Spec.Task = after.RefillTask(*saved, now)
	return after, true
}

// Detached returns the volume with a new source that has no data and no node.
func (o *PersistentVolume) Detached(now time.Time) *PersistentVolume {
	after := o.Clone().(*PersistentVolume)
	source := o.Spec.Source
	if source.Imported {
		source = VolumeSource{}
	}
	// With a new ID, the old copy on a disk that returns is not taken for the volume's data. The ID does not depend on
	// the volume's name, so that the two names of a rename keep the same data.
	source.ID = strings.TrimSuffix(o.Spec.Source.ID, path.Ext(o.Spec.Source.ID)) + "." + Digest([]string{o.Spec.Source.ID, now.UTC().String()})
	source.Origin = o.Spec.Source.DataID()
	after.Spec.Source, after.Spec.Node, after.Spec.Writer, after.Spec.Move = source, "", VolumeWriter{}, nil
	return after
}

// NewestBackup returns the backup that would replace the volume's data if its node were lost, or nil.
func (o *PersistentVolume) NewestBackup() *BackupCopy {
	if o.Refilling() && o.Spec.Task.Backup.Copy.ID != "" {
		return &o.Spec.Task.Backup.Copy
	}
	first, _ := o.Spec.Source.FirstRef()
	if saved := o.Status.Backup; saved != nil && (saved.Volume.Namespace == o.Namespace || saved.Volume == first || saved.HasDataOf(o)) {
		return saved
	}
	return nil
}

// HasDataOf reports whether a backup is marked as one of a volume's data, under any name.
func (c BackupCopy) HasDataOf(x *PersistentVolume) bool {
	return c.Of.Origin != "" && c.Of.Origin == x.Spec.Source.DataID()
}

// IsOf reports whether a backup is of the volume with a name. If that volume exists, x is it, and its backups
// include those that were made under its former names.
func (c BackupCopy) IsOf(name Ref, x *PersistentVolume) bool {
	switch {
	case c.Volume == name || x == nil:
		return c.Volume == name
	case c.Of.Origin != "":
		return c.HasDataOf(x)
	}
	// Earlier releases recorded only the name. Teams can write the status, so it proves nothing about other namespaces.
	if first, _ := x.Spec.Source.FirstRef(); c.Volume == first && c.Time.Before(x.CreatedAt) {
		return true
	}
	last := x.NewestBackup()
	return last != nil && c.Volume == last.Volume && c.Volume.Namespace == x.Namespace && (c.ID == last.ID || !c.Time.After(last.Time))
}

// RefillTask returns the task that gives a volume without data that of a backup.
func (o *PersistentVolume) RefillTask(saved BackupCopy, now time.Time) *VolumeTask {
	return &VolumeTask{
		ID: Digest([]string{o.Spec.Source.ID, saved.ID, now.UTC().String()}), Do: VolumeRestore, Snapshot: BackupSnapshot, Asked: now.UTC(), Transient: true,
		Backup: &VolumeBackup{Copy: saved, Refill: true},
	}
}

// Refilling reports whether the volume has no data until its node has restored a backup.
func (o *PersistentVolume) Refilling() bool {
	t := o.BackupTask()
	return t != nil && t.Backup.Refill
}

// BackupTask returns the volume's task if it is unfinished and concerns the store of a backup.
func (o *PersistentVolume) BackupTask() *VolumeTask {
	if t := o.Spec.Task; o.HasTask() && t.Backup != nil {
		return t
	}
	return nil
}

// BackupMethod is how the backup of a volume becomes consistent.
type BackupMethod string

// The methods of backups. They follow from a volume's backup block, its file system and its writers.
const (
	BackupByStop     BackupMethod = "stop"     // its writer is stopped while the last changes are saved
	BackupBySnapshot BackupMethod = "snapshot" // the file system takes a snapshot while pods write
	BackupOfDump     BackupMethod = "dump"     // only jobs write it, and it is saved after a run that succeeded
	BackupOfIdle     BackupMethod = "idle"     // no workload keeps writing it
	BackupByLiveCopy BackupMethod = "live"     // its files are copied while pods write them
	BackupByCommand  BackupMethod = "command"  // the output of its dump command is saved
)

// BackupForecast says how a volume will be backed up.
type BackupForecast struct {
	Backup  Ref          `json:"backup"`
	Volume  Ref          `json:"volume"`
	Method  BackupMethod `json:"method"`
	Writers []Ref        `json:"writers,omitempty"` // the workloads that are stopped, or that make the dump
	// Stopped is how long the last backup kept the writers stopped, and MaxStop is the limit for that.
	Stopped Duration `json:"stopped,omitempty"`
	MaxStop Duration `json:"max_stop,omitempty"`
}

// WritesVolume reports whether the pods of a workload mount a volume for writing.
func WritesVolume(o Object, x *PersistentVolume) bool {
	return UsesVolume(o, x) && slices.ContainsFunc(TemplateOf(o).Persistent(), func(m PodVolume) bool {
		return !m.ReadOnly && (m.Volume == x.Name || m.Volume == "" && m.Name == x.Spec.As)
	})
}

// BackupMethodOf returns how a volume is backed up, and the workloads that this concerns. workloads has at least
// those that write the volume.
func BackupMethodOf(x *PersistentVolume, workloads []Object) (BackupMethod, []Ref) {
	var lasting, dumps []Ref
	for _, o := range workloads {
		switch job, isJob := o.(*Job); {
		case !WritesVolume(o, x):
		case !isJob:
			lasting = append(lasting, o.Ref())
		case !job.Spec.ByApply():
			dumps = append(dumps, o.Ref())
		}
	}
	declared := x.DeclaredBackup(workloads...)
	switch {
	case len(lasting) > 0 && declared.Dumps():
		return BackupByCommand, lasting
	case len(lasting) > 0 && x.Status.Data.Live:
		return BackupBySnapshot, nil
	case declared != nil && declared.Live:
		return BackupByLiveCopy, nil
	case len(lasting) > 0:
		return BackupByStop, lasting
	case len(dumps) > 0:
		return BackupOfDump, dumps
	}
	return BackupOfIdle, nil
}
