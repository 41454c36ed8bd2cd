package datasource

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// A replay takes the place of a backup that has been chosen as usual. That backup remains the volume's newest one, and
// shows the replay command how far a working archive has to reach.

func (s *Sources) declared(x *object.PersistentVolume) *object.VolumeBackupSpec {
	set, _ := s.v.Get(x.Spec.Of)
	return x.DeclaredBackup(set)
}

func (s *Sources) checkReplay(x *object.PersistentVolume, r *plan.DataRequest) error {
	switch {
	case !r.Replay && r.At.IsZero():
	case !r.Replay:
		return refusal(x, "cannot be restored to a time without a replay", "Set replay in the request.")
	case r.Empty || r.Set || r.ID != "":
		return refusal(x, "cannot be restored to a time with --id, --set or --empty", "Choose either a time or one of these flags.")
	case !s.declared(x).Replays():
		return refusal(x, "cannot be restored to a time, because its backup block has no replay command",
			"Leave out the time to restore a backup. For PostgreSQL, docs/postgresql-recovery.md shows how to add an archive, or a copy that reads one.")
	case r.From.IsZero() && !s.declared(x).Archives():
		return refusal(x, "has no archive of its own", "Name the volume whose archive it reads with --from.")
	case r.At.After(s.now):
		return refusal(x, "cannot be restored to "+r.At.UTC().Format("2006-01-02 15:04:05 MST")+", which is in the future", "Check the time zone.")
	}
	return nil
}

// madeBefore returns the backups from before the time of a replay, or else the oldest one. copies is sorted by time.
func madeBefore(copies []object.BackupCopy, r *plan.DataRequest) []object.BackupCopy {
	later := slices.IndexFunc(copies, func(c object.BackupCopy) bool { return c.Time.After(r.At) })
	if r.At.IsZero() || later < 0 {
		return copies
	}
	return copies[:max(later, 1)]
}

// replayOf returns the replay that takes the place of a choice's backup, or nil.
func (d *Decision) replayOf(c *choice) *object.Replay {
	x, r := c.volume, cmp.Or(d.request, &plan.DataRequest{})
	declared := d.s.declared(x)
	if c.from.backup == nil || !declared.Replays() {
		return nil
	}
	isLost := !d.s.hasData(x) || isMissing(x)
	namesBackup := r.ID != "" || r.Store != "" || !r.From.IsZero()
	recovers := isLost && !namesBackup && declared.Archives()
	if !r.Replay && !recovers {
		return nil
	}
	name := cmp.Or(r.From, x.Ref())
	if of, exists := state.Find[*object.PersistentVolume](d.s.v, name); exists {
		name = of.ArchiveName()
	}
	return &object.Replay{Source: name, To: r.At.UTC()}
}

// transferOf returns what the node of a volume has to restore. It is empty unless the source is a backup.
func (d *Decision) transferOf(c *choice) *object.VolumeBackup {
	if c.from.backup == nil {
		return &object.VolumeBackup{}
	}
	return &object.VolumeBackup{Copy: *c.from.backup, Replay: d.replayOf(c)}
}
