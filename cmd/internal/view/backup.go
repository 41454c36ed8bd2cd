package view

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

var backupColumns = []column{
	col("SAVES", func(o *object.Backup, _ time.Time) string {
		what := o.Spec.Volumes
		if o.Spec.Cluster {
			what = slices.Concat([]string{"cluster state"}, what)
		}
		return strings.Join(what, ", ")
	}),
	col("SCHEDULE", func(o *object.Backup, _ time.Time) string {
		return strings.TrimSpace(o.Spec.Schedule + " " + o.Spec.TimeZone)
	}),
	col("STATUS", func(o *object.Backup, _ time.Time) string { return backupState(&o.Status) }),
	col("LAST SUCCESS", func(o *object.Backup, now time.Time) string { return agoOrNever(o.Status.Good, now) }),
	col("VERIFIED", func(o *object.Backup, now time.Time) string { return agoOrNever(o.Status.Verified, now) }),
	wideCol("STORE", func(o *object.Backup, _ time.Time) string { return o.Spec.Store() }),
	wideCol("MESSAGE", func(o *object.Backup, _ time.Time) string {
		if o.Status.Failure != "" {
			return o.Status.Failure
		}
		return o.Status.Damage
	}),
}

func backupState(st *object.BackupStatus) string {
	switch {
	case st.Run.Active() && st.Run.Verify:
		return "verifying"
	case st.Run.Active():
		return "running"
	case st.Asked != nil:
		return "pending"
	case st.Failure != "":
		return "failed"
	case st.Damage != "":
		return "failed verification"
	case st.Good.IsZero():
		return "not run yet"
	}
	return "succeeded"
}

func agoOrNever(t, now time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return phrase.Age(t, now) + " ago"
}

// BackupCopies prints stored backups as a table. It names their stores if there are several.
func BackupCopies(w io.Writer, copies []object.BackupCopy, now time.Time, o display.Options) error {
	rows := [][]string{{"ID", "TIME", "AGE", "CONTENT", "SIZE", "STORE"}}
	for _, c := range copies {
		content := "cluster state"
		if !c.Volume.IsZero() {
			content = c.Volume.String()
		}
		rows = append(rows, []string{fmt.Sprintf("%.8s", c.ID), c.Time.UTC().Format("2006-01-02 15:04:05 MST"), phrase.Age(c.Time, now), content, c.Size.Human(), c.Store})
	}
	if !slices.ContainsFunc(copies, func(c object.BackupCopy) bool { return c.Store != copies[0].Store }) {
		for i, row := range rows {
			rows[i] = row[:len(row)-1]
		}
	}
	return display.Rows(w, rows, o)
}
