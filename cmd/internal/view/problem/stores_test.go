package problem

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestProblemsAfterChangesAndRecoveries(t *testing.T) {
	now := time.Now()
	backup := func(status object.BackupStatus) object.Object {
		return &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "shop", Name: "nightly", CreatedAt: now}, Status: status}
	}
	skipped := func(next time.Duration) object.Object {
		j := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "shop", Name: "check"}, Spec: object.JobSpec{Schedule: "03:00"}}
		j.Status.Miss(now.Add(-time.Minute), object.StopRecovered, 1)
		j.Status.Clock.Next = now.Add(next)
		return j
	}
	failedRestore := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "db"}}
	failedRestore.Status.Data.Trouble = "fetch failed: the archive has a gap"
	for name, c := range map[string]struct {
		object object.Object
		health string // empty without a problem
	}{
		"a new change":       {backup(object.BackupStatus{Changes: object.BackupChanges{Since: now}}), ""},
		"a slow upload":      {backup(object.BackupStatus{Changes: object.BackupChanges{Since: now.Add(-time.Hour)}}), Pending},
		"a failed upload":    {backup(object.BackupStatus{Changes: object.BackupChanges{Since: now, Failure: "unreachable"}}), Failing},
		"a running rival":    {backup(object.BackupStatus{Rival: &object.BackupRival{Noticed: now}}), Failing},
		"a stopped rival":    {backup(object.BackupStatus{Rival: &object.BackupRival{Noticed: now.Add(-time.Hour)}}), ""},
		"a frequent job":     {skipped(5 * time.Minute), Pending},
		"a nightly job":      {skipped(23 * time.Hour), Failing},
		"a harmless restore": {failedRestore, Stopping},
	} {
		got := ""
		for _, p := range Find(&Cluster{Now: now, Objects: []object.Object{c.object}}) {
			got += p.Health
		}
		if got != c.health {
			t.Errorf("%s: got %q, want %q", name, got, c.health)
		}
	}
}

func TestErrorsDuringARestoreAreNoAlarm(t *testing.T) {
	for age, want := range map[time.Duration]string{time.Minute: Pending, time.Hour: Failing} {
		now := time.Now()
		site := &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "shop", Name: "web"}}
		site.Status.Errors.Since = now.Add(-age)
		database := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "db"}}
		database.Spec.Source.Restored = now.Add(-age)
		found := Find(&Cluster{Now: now, Objects: []object.Object{site, database}})
		i := slices.IndexFunc(found, func(p Problem) bool { return strings.HasSuffix(p.Key, "errors") })
		if i < 0 || found[i].Health != want {
			t.Errorf("after %s: got %+v, want %s", age, found, want)
		}
	}
}

func TestRestoreBehindAMaintenancePage(t *testing.T) {
	now := time.Now()
	site := &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "shop", Name: "web"}}
	site.Spec.Paths = []object.IngressPath{{Path: "/", Response: &object.FixedResponse{Status: 503}}}
	site.Status.Errors.Since = now.Add(-time.Minute)
	database := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "db"}}
	database.Spec.Source.Restored = now.Add(-time.Minute)
	found := Find(&Cluster{Now: now, Objects: []object.Object{site, database}})
	i := slices.IndexFunc(found, func(p Problem) bool { return strings.HasSuffix(p.Key, "errors") })
	if i < 0 || found[i].Health != Pending || !strings.HasSuffix(found[i].Title, "shows its maintenance page") {
		t.Errorf("got %+v, want the maintenance page without an alarm", found)
	}
}
