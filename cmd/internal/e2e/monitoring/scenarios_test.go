package monitoring

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// scenario is a change to the healthy cluster, with the alerts that it raises and the title of the
// problem in the web UI. Without alerts, the web UI must list no problem either.
type scenario struct {
	name    string
	change  func(w *world)
	alerts  []string
	problem string
}

func m3(w *world) *object.Master { return &w.status.Masters[2] }

// scenarios have cases on both sides of each threshold. Times are an hour from their threshold, because
// the clock of Prometheus advances during the test.
var scenarios = []scenario{
	{name: "healthy", change: func(*world) {}},

	{"no master answers", func(w *world) { w.silent = true }, []string{"BerthMetricsMissing"}, "No master answers"},
	{"no leader", func(w *world) { w.status.Leader = "" }, []string{"BerthNoLeader"}, "There is no leader"},
	{"master down", func(w *world) { m3(w).Alive = false }, []string{"BerthMasterDown"}, "Master m3 is silent"},
	{"master differs", func(w *world) { m3(w).Problem = "its state differs" }, []string{"BerthMasterProblem"}, "Master m3 has a problem"},
	{"master's clock", func(w *world) { m3(w).ClockOff = "1h behind" }, []string{"BerthMasterProblem"}, "The clock of master m3 is wrong"},
	{"master's disk at 90%", func(w *world) { m3(w).Storage.Disk.Free = 10 }, []string{"BerthMasterDiskAlmostFull"}, "The disk of master m3 is 90 % full"},
	{name: "master's disk at 89%", change: func(w *world) { m3(w).Storage.Disk.Free = 11 }},
	{"snapshot fails", func(w *world) { m3(w).Storage.Failure = "no space" }, []string{"BerthMasterSnapshotFailed"}, "Master m3 cannot save snapshots"},
	{"snapshot of 25 hours", func(w *world) { m3(w).Storage.Snapshot = w.ago(25 * time.Hour) }, []string{"BerthMasterSnapshotFailed"}, "The snapshot of master m3 is overdue"},
	{name: "snapshot of 23 hours", change: func(w *world) { m3(w).Storage.Snapshot = w.ago(23 * time.Hour) }},
	{name: "snapshots off", change: func(w *world) { m3(w).Storage.Snapshot, m3(w).Storage.Interval = w.ago(9*day), 0 }},
	{"receiver is down", (*world).failNotification, []string{"BerthNotificationFailed"}, "notification.chat in shop cannot deliver its messages"},

	{"node lost", func(w *world) { w.node.Status.Condition = object.NodeLost }, []string{"BerthNodeLost"}, "Node n1 is lost"},
	{"server lost", func(w *world) {
		m3(w).Alive = false
		w.more = append(w.more, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "m3"}, Status: object.NodeStatus{Condition: object.NodeLost}})
		w.node.Status.Network = object.NodeNetwork{Problem: "the pods of node m3 are unreachable", Unreachable: "m3"}
	}, []string{"BerthMasterDown", "BerthNodeLost"}, "Node m3 is lost"},
	{"node not ready", func(w *world) { w.node.Status.Condition = object.NodeNotReady }, []string{"BerthNodeNotReady"}, "Node n1 is not ready"},
	{"broken path", func(w *world) { w.node.Status.Network.Problem = "the pods of node n2 are unreachable" }, []string{"BerthNodeNetworkProblem"}, "Node n1 has a network problem"},
	{"node's inodes at 90%", func(w *world) { w.disk.Inodes, w.disk.FreeInodes = 100, 10 }, []string{"BerthNodeDiskAlmostFull"}, "The disk of node n1 uses 90 % of its inodes"},
	{"node's disk at 90%", func(w *world) { w.disk.Free = 10 }, []string{"BerthNodeDiskAlmostFull"}, "The disk of node n1 is 90 % full"},
	{name: "node's disk at 89%", change: func(w *world) { w.disk.Free = 11 }},

	{"one pod fails", func(w *world) { w.breakPods(1) }, []string{"BerthWorkloadDegraded"}, "deployment.web in shop has 1 of 2 pods ready"},
	{"all pods fail", func(w *world) { w.breakPods(2) }, []string{"BerthWorkloadDegraded", "BerthWorkloadDown"}, "deployment.web in shop has 0 of 2 pods ready"},
	{"quota refuses a pod", func(w *world) {
		w.pods, w.web.Status.Ready, w.set.Status = w.pods[:1], 1, object.ReplicaSetStatus{Ready: 1, LastFailure: "quota: no pods are left"}
	}, []string{"BerthWorkloadDegraded"}, "deployment.web in shop has 1 of 2 pods ready"},
	{"site answers with errors", func(w *world) { w.ingress.Status.Errors.Since = w.ago(time.Hour) }, []string{"BerthIngressFailing"}, "ingress.site in shop answers with errors"},
	{"site is slow", func(w *world) {
		w.ingress.Status.Errors = object.IngressErrors{Since: w.ago(time.Hour), Detail: &object.ErrorDetail{Warning: true, Paths: []object.FailingPath{{Path: "GET /"}}}}
	}, []string{"BerthIngressDegraded"}, "ingress.site in shop answers slowly"},
	{"OOM kill 30 minutes ago", func(w *world) { w.killProcess(30 * time.Minute) }, []string{"BerthOOMKill"}, "A process of deployment.web in shop was killed"},
	{name: "OOM kill 61 minutes ago", change: func(w *world) { w.killProcess(61 * time.Minute) }},
	{"no primary", (*world).addSetWithoutPrimary, []string{"BerthNoPrimary"}, "service.db in shop has no primary"},
	{name: "scaled to zero", change: func(w *world) { w.pods, w.web.Spec.Replicas, w.web.Status.Ready = nil, 0, 0 }},
	{"revision pauses", func(w *world) {
		w.revision.Status.Phase, w.revision.Status.Object, w.web.Status.Phase = object.RevisionPaused, w.web.Ref(), object.RolloutFailed
	}, []string{"BerthRevisionFailed"}, "Revision 1 of shop failed"},
	{name: "failed revision is fixed", change: func(w *world) {
		w.revision.Status.Phase = object.RevisionFailed
		w.more = append(w.more, w.revise(2, object.RevisionHealthy))
	}},
	{"reverted 23 hours ago", func(w *world) { w.revert(23 * time.Hour) }, []string{"BerthRevisionReverted"}, "Revision 1 of shop failed and was reverted"},
	{name: "reverted 25 hours ago", change: func(w *world) { w.revert(25 * time.Hour) }},
	{name: "reverted and applied again", change: func(w *world) {
		w.revert(time.Hour)
		w.more = append(w.more, w.revise(3, object.RevisionHealthy))
	}},
	{"restart fails", func(w *world) { w.web.Status.Phase = object.RolloutFailed }, []string{"BerthRolloutFailed"}, "The rollout of deployment.web in shop failed"},
	{name: "autoscaling works", change: func(w *world) { w.autoscale("") }},
	{"autoscaling lacks a measurement", func(w *world) { w.autoscale("prometheus.queue: there is no recent result") }, []string{"BerthAutoscaleProblem"}, "deployment.web in shop cannot scale with its load"},
	{name: "autoscaling with a problem was removed", change: func(w *world) {
		w.autoscale("no more pods fit")
		w.web.Spec.Autoscale, w.web.Spec.Replicas = nil, 2
	}},

	{"job fails", func(w *world) { w.run(object.JobFailed, w.ago(time.Hour)) }, []string{"BerthJobFailed"}, "The last run of job.report in shop failed"},
	{"failed job runs again", func(w *world) {
		w.run(object.JobFailed, w.ago(time.Hour))
		w.run(object.JobRunning, w.now)
	}, []string{"BerthJobFailed"}, "The last run of job.report in shop failed"},
	{name: "failed job succeeds", change: func(w *world) {
		w.run(object.JobFailed, w.ago(time.Hour))
		w.run(object.JobSucceeded, w.now)
	}},
	{"job misses a run", func(w *world) { w.job.Status.Miss(w.ago(time.Hour), "no leader", 0) }, []string{"BerthJobMissed"}, "job.report in shop has missed a run"},
	{"job hangs past its next time", func(w *world) { w.run(object.JobRunning, w.ago(day)) }, []string{"BerthJobMissed"}, "job.report in shop has missed a run"},
	{name: "job runs after a missed run", change: func(w *world) {
		w.job.Status.Miss(w.ago(time.Hour), "no leader", 0)
		w.run(object.JobRunning, w.now)
	}},

	{"volume's inodes at 90%", func(w *world) { w.volume.Status.Data.InodePercent = 90 }, []string{"BerthVolumeAlmostFull"}, "volume.data in shop uses 90 % of its inodes"},
	{"volume at 90%", func(w *world) { w.volume.Status.Data.Used = 90 }, []string{"BerthVolumeAlmostFull"}, "volume.data in shop is 90 % full"},
	{name: "volume at 89%", change: func(w *world) { w.volume.Status.Data.Used = 89 }},
	{name: "found volume has no size", change: func(w *world) { w.volume.Status.Data.Used, w.volume.Spec.Found = 2867, true }},
	{name: "full volume is destroyed", change: func(w *world) { w.volume.Status.Data.Used, w.volume.Spec.Destroyed = 100, w.now }},
	{"volume has a problem", func(w *world) { w.volume.Status.Data.Trouble = "cannot mount" }, []string{"BerthVolumeProblem"}, "volume.data in shop has a problem"},
	{"move failed 23 hours ago", func(w *world) { w.failMove(23 * time.Hour) }, []string{"BerthVolumeMoveFailed"}, "The move of volume.data in shop to n2 failed"},
	{name: "move failed 25 hours ago", change: func(w *world) { w.failMove(25 * time.Hour) }},
	{name: "move was cancelled", change: func(w *world) {
		w.failMove(time.Hour)
		w.volume.Spec.Move.Cancel = true
	}},

	{"backup fails", func(w *world) { w.backup.Status.Failure = "unreachable" }, []string{"BerthBackupFailed"}, "The last run of backup.nightly in shop failed"},
	{"backup is damaged", func(w *world) { w.backup.Status.Damage = "bad pack" }, []string{"BerthBackupDamaged"}, "backup.nightly in shop is damaged"},
	{"retention fails", func(w *world) { w.backup.Status.Retention = "locked" }, []string{"BerthBackupRetentionFailed"}, "backup.nightly in shop has not removed its expired backups"},
	{"store was emptied", func(w *world) { w.backup.Status.Emptied = w.ago(time.Hour) }, []string{"BerthBackupStoreEmptied"}, "The store of backup.nightly in shop has lost its backups"},
	{"store was never verified", func(w *world) { w.backup.Status.Filled = w.ago(9 * day) }, []string{"BerthBackupNeverVerified"}, "backup.nightly in shop has never been verified"},
	{name: "store was filled again last week", change: func(w *world) { w.backup.Status.Emptied, w.backup.Status.Filled = w.ago(7*day), w.ago(7*day) }},
	{name: "store is read-only", change: func(w *world) {
		w.backup.Spec, w.backup.Status = object.BackupSpec{ReadOnly: true}, object.BackupStatus{Filled: w.ago(9 * day)}
	}},
	{"backup is two hours late", func(w *world) { w.backup.Status.Good = w.ago(day) }, []string{"BerthBackupOverdue"}, "backup.nightly in shop is overdue"},
	{name: "backup has run for two hours", change: func(w *world) {
		w.backup.Status.Good, w.backup.Status.Run = w.ago(day), &object.BackupRun{Step: object.BackupVolumes}
	}},
	{"backup has run for a day", func(w *world) {
		w.backup.Status.Good, w.backup.Status.Run = w.ago(2*day), &object.BackupRun{Step: object.BackupVolumes}
	}, []string{"BerthBackupOverdue"}, "backup.nightly in shop is overdue"},
	{name: "monthly backup is ten days old", change: func(w *world) { w.backup.Spec.Schedule, w.backup.Status.Good = "@monthly", w.ago(10*day) }},
	{name: "manual backup is old", change: func(w *world) { w.backup.Spec.Schedule, w.backup.Status.Good = "", w.ago(20*day) }},
	{"new backup misses its first time", func(w *world) {
		w.backup.CreatedAt, w.backup.Status = w.ago(3*time.Hour), object.BackupStatus{}
	}, []string{"BerthBackupNeverSucceeded"}, "backup.nightly in shop has never succeeded"},
	{name: "new backup is not due", change: func(w *world) {
		w.backup.CreatedAt, w.backup.Status, w.volume.Status.Backup = w.ago(time.Hour), object.BackupStatus{}, nil
	}},
	{"manual backup never runs", func(w *world) {
		w.backup.Spec.Schedule, w.backup.Status = "", object.BackupStatus{}
	}, []string{"BerthBackupNeverSucceeded"}, "backup.nightly in shop has never succeeded"},
	{"volume is left out", func(w *world) { w.volume.Status.Backup.Time = w.ago(day) }, []string{"BerthVolumeBackupOverdue"}, "The backup of volume.data in shop is overdue"},
	{"volume was never saved", func(w *world) { w.volume.Status.Backup = nil }, []string{"BerthVolumeBackupOverdue"}, "The backup of volume.data in shop is overdue"},
	{name: "volume is new", change: func(w *world) { w.volume.Status.Backup, w.volume.Status.InUse = nil, w.ago(time.Hour) }},
	{name: "volume is not covered", change: func(w *world) { w.volume.Status.Backup, w.backup.Spec.Volumes = nil, []string{"other"} }},

	{"certificate is not renewed", func(w *world) { w.cert.Spec.Expires = w.now.Add(7*day - time.Hour) }, []string{"BerthCertificateExpiring"}, "The certificate of node n1 expires"},
	{"master's certificate has expired", func(w *world) {
		w.cert.Spec = object.CertificateSpec{Holder: "m2", Role: object.RoleMaster, Expires: w.ago(time.Minute)}
	}, []string{"BerthCertificateExpiring"}, "The certificate of master m2 expired"},
	{name: "certificate has over a week", change: func(w *world) { w.cert.Spec.Expires = w.now.Add(7*day + time.Hour) }},
	{name: "certificate was renewed", change: func(w *world) {
		old := w.cert.Clone().(*object.Certificate)
		old.Name, old.Spec.Expires = "a2", w.now
		w.more = append(w.more, old)
	}},
	{name: "certificate of a removed node", change: func(w *world) { w.cert.Spec.Holder, w.cert.Spec.Expires = "n9", w.now }},
	{"CA expires", func(w *world) { w.status.CAExpires = w.now.Add(90*day - time.Hour) }, []string{"BerthCAExpiring"}, "The certificate of the cluster's CA expires"},
	{name: "CA has over 90 days", change: func(w *world) { w.status.CAExpires = w.now.Add(90*day + time.Hour) }},
	{"ingress gets no certificate", func(w *world) { w.ingress.Status.Certificate = object.IngressCertificate{Failure: "refused"} }, []string{"BerthIngressCertificateFailed"}, "ingress.site in shop has no certificate"},
	{"ingress cannot renew", func(w *world) { w.ingress.Status.Certificate.Failure = "refused" }, []string{"BerthIngressCertificateFailed"}, "The certificate of ingress.site in shop expires"},
	{"certificate of an ingress expires", func(w *world) { w.ingress.Status.Certificate.Expiring = true }, []string{"BerthIngressCertificateExpiring"}, "The certificate of ingress.site in shop expires"},
	{name: "ingress waits for its first certificate", change: func(w *world) { w.ingress.Status.Certificate = object.IngressCertificate{} }},
}

// world returns the cluster of the scenario.
func (s scenario) world() *world {
	w := newWorld(time.Date(2026, 3, 20, 12, 0, 0, 0, time.UTC))
	s.change(w)
	return w
}
