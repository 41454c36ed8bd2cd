package backupstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/restic"
)

// retain removes the snapshots that nothing keeps. It first checks each repository, so that a damaged backup
// never replaces a good one; after a failed verification, that check reads all data.
func (s store) retain(ctx context.Context, found contents, v *state.Snapshot) error {
	r, idle := retentionOf(v, s.backup.Spec.Store())
	if !idle {
		return nil // the next run that finishes removes them
	}
	suspect := slices.ContainsFunc(r.backups, func(b *object.Backup) bool { return b.Status.Damage != "" })
	remove := func(from restic.Repository, expired []restic.Snapshot) error {
		if len(expired) == 0 {
			return nil
		}
		if err := from.Check(ctx, suspect); err != nil {
			return err
		}
		if err := from.Forget(ctx, expired); restic.Is(err, restic.Locked) && r.restoring {
			return nil
		} else if err != nil {
			return err
		}
		return from.Prune(ctx)
	}
	states, volumes := r.expired(found)
	if err := remove(s.state, states); err != nil {
		return err
	}
	return remove(s.volumes, volumes)
}

// retention decides what a store keeps.
type retention struct {
	backups []*object.Backup // all that use the store
	named   map[string]bool  // the IDs of the copies that volumes refer to

	restoring bool // a volume waits for data from the store
}

// retentionOf returns the retention of a store. idle is false while another backup saves volumes there: removing
// snapshots locks the store, which would keep a stopped pod waiting.
func retentionOf(v *state.Snapshot, store string) (r retention, idle bool) {
	r.named = map[string]bool{}
	for b := range state.All[*object.Backup](v, object.KindBackup) {
		if b.Spec.Store() != store {
			continue
		}
		if b.Status.Run.Active() && b.Status.Run.Step == object.BackupVolumes {
			return r, false
		}
		r.backups = append(r.backups, b)
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if x.Status.Backup != nil {
			r.named[x.Status.Backup.ID] = true
		}
		if task := x.Spec.Task; task != nil && task.Backup != nil && x.Status.Data.Done != task.ID {
			r.named[task.Backup.Copy.ID] = true
			r.restoring = r.restoring || task.Do == object.VolumeFetch && slices.ContainsFunc(r.backups, func(b *object.Backup) bool { return b.Ref() == task.Backup.Backup })
		}
	}
	return r, true
}

// expired returns the snapshots that no backup keeps. It leaves those of volumes that no backup names any more.
func (r retention) expired(found contents) (states, volumes []restic.Snapshot) {
	series := map[object.Ref][]restic.Snapshot{} // the zero reference stands for the state
	for _, s := range slices.Concat(found.state, found.volumes) {
		if !s.Early {
			series[s.Volume] = append(series[s.Volume], s)
		}
	}
	kept, covered := map[string]bool{}, map[object.Ref]bool{}
	for _, b := range r.backups {
		// Besides its rules, a backup keeps what was newest when it was last verified, and when each state that it
		// keeps was saved, because that state refers to those copies.
		moments := []time.Time{b.Status.Verified}
		keep := func(of object.Ref) []restic.Snapshot {
			selected := selectKept(series[of], &b.Spec, moments)
			for _, s := range selected {
				kept[s.ID] = true
			}
			covered[of] = true
			return selected
		}
		if b.Spec.Cluster {
			for _, s := range keep(object.Ref{}) {
				moments = append(moments, s.Time)
			}
		}
		for volume := range series {
			if !volume.IsZero() && slices.ContainsFunc(b.Spec.Volumes, func(entry string) bool { return b.Names(entry, volume) }) {
				keep(volume)
			}
		}
	}
	stays := func(s restic.Snapshot) bool { return r.named[s.ID] || kept[s.ID] || !s.Early && !covered[s.Volume] }
	return slices.DeleteFunc(slices.Clone(found.state), stays), slices.DeleteFunc(slices.Clone(found.volumes), stays)
}

// selectKept returns the snapshots of a series, oldest first, that a backup's rules select, and the newest one
// at each of the moments. It may return a snapshot more than once.
func selectKept(series []restic.Snapshot, spec *object.BackupSpec, moments []time.Time) (kept []restic.Snapshot) {
	zone, err := time.LoadLocation(cmp.Or(spec.TimeZone, "UTC"))
	if err != nil {
		return series
	}
	kept = slices.Clone(series[max(0, len(series)-max(1, spec.Keep.Last)):])
	for _, rule := range []struct {
		count  int
		period func(time.Time) (year, number int)
	}{
		{spec.Keep.Daily, func(t time.Time) (int, int) { return t.Year(), t.YearDay() }},
		{spec.Keep.Weekly, time.Time.ISOWeek},
		{spec.Keep.Monthly, func(t time.Time) (int, int) { return t.Year(), int(t.Month()) }},
	} {
		seen := map[[2]int]bool{}
		for _, s := range slices.Backward(series) {
			year, number := rule.period(s.Time.In(zone))
			if period := [2]int{year, number}; !seen[period] && len(seen) < rule.count {
				seen[period], kept = true, append(kept, s)
			}
		}
	}
	for _, moment := range moments {
		for _, s := range slices.Backward(series) {
			if !s.Time.After(moment) {
				kept = append(kept, s)
				break
			}
		}
	}
	return kept
}
