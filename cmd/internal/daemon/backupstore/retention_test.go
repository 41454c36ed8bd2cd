package backupstore

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
)

func volumeRef(name string) object.Ref {
	return object.Ref{Kind: object.KindVolume, Namespace: "shop", Name: name}
}

func at(t *testing.T, text string) time.Time {
	t.Helper()
	moment, err := time.Parse("2006-01-02T15", "2026-"+text)
	must(t, err)
	return moment
}

func TestRetention(t *testing.T) {
	// A snapshot is written as WHAT@MONTH-DAYThh, which is also its ID. A leading minus says that it expires.
	// WHAT may be followed by =ORIGIN, and that by an apostrophe for each restore. Each plus sign
	// at its end makes the snapshot four times as large.
	for _, c := range []struct {
		name, snapshots string
		keep            object.BackupKeep
		zone            string
		good, verified  string // good is set if the current run has failures
		named           string // by a volume
		onlyVolumes     bool
	}{
		{name: "last", keep: object.BackupKeep{Last: 2}, snapshots: "-db@03-01T03 db@03-02T03 db@03-03T03 -state@03-01T04 state@03-02T04 state@03-03T04"},
		{name: "at least one", snapshots: "-db@03-01T03 db@03-02T03"},
		{name: "days without a backup do not count", keep: object.BackupKeep{Last: 1, Daily: 2}, snapshots: "-db@01-01T03 -db@01-02T03 db@01-02T09 -db@03-01T03 db@03-01T09"},
		{name: "days of the time zone", keep: object.BackupKeep{Last: 1, Daily: 2}, zone: "Asia/Tokyo", snapshots: "db@03-01T14 -db@03-01T16 db@03-01T17"},
		{name: "weeks and months", keep: object.BackupKeep{Last: 1, Weekly: 2, Monthly: 2}, snapshots: "-db@01-30T03 db@02-10T03 -db@03-07T03 db@03-08T03 db@03-09T03"},
		{name: "a volume that fails keeps its last copy", snapshots: "files@01-01T03 -db@03-01T03 db@03-02T03"},
		{name: "runs with failures keep the last complete run", good: "03-02T02",
			snapshots: "-db@03-01T03 -state@03-01T04 db@03-02T03 files@03-02T03 state@03-02T04 -db@03-03T03 -state@03-03T04 db@03-04T03 state@03-04T04"},
		{name: "verified", verified: "03-02T12", snapshots: "-db@03-01T03 db@03-02T03 -db@03-03T03 db@03-04T03"},
		{name: "what a kept state refers to", snapshots: "-db@03-01T03 db@03-02T03 state@03-02T04 -db@03-03T03 db@03-04T03"},
		{name: "a state that is no longer saved", onlyVolumes: true, snapshots: "db@03-01T03 state@03-01T04 state@03-01T05 -db@03-02T03 db@03-03T03"},
		{name: "a volume that is no longer saved", snapshots: "other@03-01T03 other@03-02T03"},
		{name: "a node's clock was ahead", named: "db@03-01T03", snapshots: "db@03-01T03 db@12-24T03"},
		{name: "a renamed volume", snapshots: "-other=a@03-01T03 -files=a@03-02T03 db=a@03-03T03"},
		{name: "an earlier volume of the name", snapshots: "-db=a@03-01T03 db=a@03-02T03 -db=b@03-03T03 db=b@03-04T03"},
		{name: "what a restore has turned back", snapshots: "-db=a@03-01T03 db=a@03-01T20 -db=a'@03-01T21 db=a'@03-01T22 db=a''@03-01T23"},
		{name: "backups of an earlier release", keep: object.BackupKeep{Last: 2}, snapshots: "-db@03-01T03 db@03-02T03 -db=a@03-03T03 files=a@03-04T03 files=a@03-05T03"},
		{name: "a volume that was emptied", snapshots: "-db=a+++@03-01T03 db=a++@03-01T04 -db=a@03-01T05 db=a@03-01T06"},
		{name: "a volume that has grown again", snapshots: "-db=a++@03-01T04 -db=a@03-01T05 db=a+@03-01T06"},
		{name: "an early pass replaces nothing", snapshots: "db@03-01T03 -early@03-02T03"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "shop", Name: "nightly"},
				Spec: object.BackupSpec{Cluster: !c.onlyVolumes, Volumes: []string{"db", "fi*"}, Keep: c.keep, TimeZone: c.zone}}
			if c.good != "" {
				b.Status.Good = at(t, c.good)
			}
			if c.verified != "" {
				b.Status.Verified = at(t, c.verified)
			}
			var found contents
			var want, got []string
			for _, text := range strings.Fields(c.snapshots) {
				id, expires := strings.CutPrefix(text, "-")
				if expires {
					want = append(want, id)
				}
				what, when, _ := strings.Cut(id, "@")
				s := restic.Snapshot{BackupCopy: object.BackupCopy{ID: id, Time: at(t, when)}}
				s.Size = 1 << (2 * strings.Count(what, "+"))
				what, data, _ := strings.Cut(strings.TrimRight(what, "+"), "=")
				s.Of = object.DataVersion{Origin: strings.Trim(data, "'"), Restored: time.Time{}.AddDate(strings.Count(data, "'"), 0, 0)}
				switch s.Early = what == "early"; what {
				case "state":
					found.state = append(found.state, s)
					continue
				case "early":
					what = "db"
				}
				s.Volume = volumeRef(what)
				found.volumes = append(found.volumes, s)
			}
			v := state.Load(1, []object.Object{volumeWith(object.BackupCopy{ID: c.named})}).Snapshot()
			states, volumes := retentionOf(b, v, c.good == "").expired(found)
			for _, s := range slices.Concat(states, volumes) {
				got = append(got, s.ID)
			}
			slices.Sort(got)
			if slices.Sort(want); !slices.Equal(got, want) {
				t.Errorf("expired %v, want %v", got, want)
			}
		})
	}
}
