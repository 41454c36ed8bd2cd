package problem

import (
	"cmp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
)

// backup adds the problem of a backup that is damaged, has failed, is overdue or is unverified. The title names
// the worst of these, and the text all of them.
func (x *finder) backup(b *object.Backup) {
	st, name := &b.Status, survey.Called(b.Ref())
	t := Problem{Health: Failing, Rank: rankFailing, Look: x.command("describe %s", b.Ref()), subject: name}
	deadline := monitor.BackupDeadline(b)
	overdue := monitor.Overdue(deadline, x.Now)
	switch {
	case st.Damage != "":
		t.Title, t.sort = name+" is damaged", "backups are damaged"
	case monitor.StoreEmptied(b, x.Now):
		t.Title, t.sort = "The store of "+name+" has lost its backups", "stores have lost their backups"
	case st.Failure != "":
		t.Title, t.sort = "The last run of "+name+" failed", "backups failed"
	case overdue && st.Good.IsZero():
		t.Title, t.sort = name+" has never succeeded", "backups have never succeeded"
	case overdue:
		t.Title, t.sort = name+" is overdue", "backups are overdue"
	case st.Retention != "":
		t.Title, t.sort = name+" has not removed its expired backups", "backups have not applied their retention"
	case monitor.Overdue(monitor.FirstVerificationDeadline(b), x.Now):
		t.Title, t.sort = name+" has never been verified", "backups have never been verified"
		t.Ways = []Way{{"Verify it now", x.command("backup verify -n %s %s", b.Namespace, b.Name)}}
	default:
		return
	}
	if st.Damage != "" || monitor.StoreEmptied(b, x.Now) || overdue {
		t.Rank, t.TitleIsNews = rankOutage, true
	}
	last := "No run has saved everything yet."
	if !st.Good.IsZero() {
		last = "The last complete backup began " + x.Ago(st.Good) + " ago."
	}
	t.Why = strings.Join(slices.DeleteFunc([]string{st.Damage, cmp.Or(st.Failure, st.Retention), last}, func(s string) bool { return s == "" }), "\n")
	if st.Damage != "" {
		t.Ways = append(t.Ways, Way{"Check it again after a repair", x.command("backup verify -n %s %s", b.Namespace, b.Name)})
	}
	if overdue || st.Failure != "" {
		t.Ways = append(t.Ways, Way{"Run it now", x.command("backup run -n %s %s", b.Namespace, b.Name)})
	}
	if overdue {
		x.since(&t, deadline)
	}
	x.add(b.Ref().String(), t)
}

// volumeBackup adds the problem of a volume whose scheduled backup is overdue.
func (x *finder) volumeBackup(v *object.PersistentVolume, backups []*object.Backup) {
	deadline := monitor.VolumeBackupDeadline(v, backups)
	if !monitor.Overdue(deadline, x.Now) {
		return
	}
	t := Problem{Health: Failing, Rank: rankFailing, Title: "The backup of " + survey.Called(v.Ref()) + " is overdue", Why: "It has never been backed up.",
		Look: x.command("describe %s", v.Ref()), subject: survey.Called(v.Ref()), sort: "volumes have no recent backup"}
	if last := v.Status.Backup; last != nil {
		t.Why = "Its last backup is " + x.Ago(last.Time) + " old."
	}
	b := backups[slices.IndexFunc(backups, func(b *object.Backup) bool { return b.Covers(v) })]
	t.Ways = []Way{{"Back it up now", x.command("backup run -n %s %s", b.Namespace, b.Name)}}
	x.since(&t, deadline)
	x.add(v.Ref().String()+aspect+"backup", t)
}
