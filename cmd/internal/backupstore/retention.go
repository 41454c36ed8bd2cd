package backupstore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/restic"
)

// retain removes the snapshots that nothing keeps. It first checks each repository, so that a damaged backup
// never replaces a good one; after a failed verification, that check reads all data.
func (s store) retain(ctx context.Context, found contents, r retention) error {
	remove := func(from restic.Repository, expired []restic.Snapshot) error {
		if len(expired) == 0 {
			return nil
		}
		if err := from.Check(ctx, s.backup.Status.Damage != ""); err != nil {
			return err
		}
		err := from.Forget(ctx, expired)
		if err == nil {
			err = from.Prune(ctx)
		}
		if restic.Is(err, restic.Locked) && r.restoring {
			return nil // the next run removes them
		}
		return err
	}
	states, volumes := r.expired(found)
	if err := remove(s.state, states); err != nil {
		return err
	}
	return remove(s.volumes, volumes)
}

// retention decides what the store of a backup keeps.
type retention struct {
	backup    *object.Backup
	good      time.Time       // the start of the last run that saved everything, unless the current one has
	named     map[string]bool // the IDs of the snapshots that stay whatever their times are
	restoring bool            // a volume waits for data from the store
}

// retentionOf returns the retention of a backup in the current state. complete says that the current run has
// saved everything.
func retentionOf(b *object.Backup, v *state.Snapshot, complete bool) retention {
	r := retention{backup: b, named: map[string]bool{}}
	if !complete {
		r.good = b.Status.Good
	}
	r.keepNamedBy(v)
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if t := x.BackupTask(); t != nil && t.Do != object.VolumeBackUp && t.Backup.Backup == b.Ref() {
			r.restoring = true
		}
	}
	return r
}

// keepNamedBy keeps the copies that the volumes of a state refer to.
func (r retention) keepNamedBy(v *state.Snapshot) {
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if x.Status.Backup != nil {
			r.named[x.Status.Backup.ID] = true
		}
		if t := x.BackupTask(); t != nil {
			r.named[t.Backup.Copy.ID] = true
		}
	}
}

// expired returns the snapshots that the backup does not keep. It leaves those of anything that the backup no
// longer saves.
func (r retention) expired(found contents) (states, volumes []restic.Snapshot) {
	b := r.backup
	series := map[object.Ref][]restic.Snapshot{} // the zero reference stands for the state
	for _, s := range slices.Concat(found.state, found.volumes) {
		if !s.Early {
			series[s.Volume] = append(series[s.Volume], s)
		}
	}
	kept := maps.Clone(r.named)
	keep := func(all []restic.Snapshot, saved bool, moments []time.Time) {
		if saved {
			all = append(selectKept(all, &b.Spec, moments), ofLastGoodRun(all, r.good)...)
		}
		for _, s := range all {
			kept[s.ID] = true
		}
	}
	// Besides the rules, it keeps what was newest at the last verification. It also keeps what was newest when
	// each remaining state was saved, because that state refers to those copies.
	moments := []time.Time{b.Status.Verified}
	keep(series[object.Ref{}], b.Spec.Cluster, moments)
	for _, s := range found.state {
		if kept[s.ID] {
			moments = append(moments, s.Time)
		}
	}
	for volume, all := range series {
		if !volume.IsZero() {
			keep(all, slices.ContainsFunc(b.Spec.Volumes, func(entry string) bool { return b.Names(entry, volume) }), moments)
		}
	}
	stays := func(s restic.Snapshot) bool { return kept[s.ID] }
	return slices.DeleteFunc(slices.Clone(found.state), stays), slices.DeleteFunc(slices.Clone(found.volumes), stays)
}

// ofLastGoodRun returns the snapshot of a series that the last complete run has made, if any. good is its start.
func ofLastGoodRun(series []restic.Snapshot, good time.Time) []restic.Snapshot {
	i := slices.IndexFunc(series, func(s restic.Snapshot) bool { return !s.Time.Before(good) })
	if good.IsZero() || i < 0 {
		return nil
	}
	return series[i : i+1]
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
