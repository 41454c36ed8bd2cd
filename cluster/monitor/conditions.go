package monitor

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// The thresholds of problems and alerts.
const (
	// FullPercent is the use at which a volume or a disk is almost full.
	FullPercent = 90
	// CertificateNotice is how long before its expiry the certificate of a master or node is reported.
	// They renew it ten days before.
	CertificateNotice = 7 * 24 * time.Hour
	// CANotice is the same for the certificate of the CA, which only an administrator can replace.
	CANotice = 90 * 24 * time.Hour
	// RevertNotice is how long a reverted revision is reported, unless its stack is applied again.
	RevertNotice = 24 * time.Hour
	// MoveNotice is how long the failed move of a volume is reported, unless another move follows it.
	MoveNotice = 24 * time.Hour
)

const (
	// backupGrace is how long after its scheduled time a backup must have succeeded, and
	// runningBackupGrace is the same for one that is still running and did not fail the last time.
	backupGrace        = time.Hour
	runningBackupGrace = 12 * time.Hour
	// firstBackupGrace is how long a new backup may go without success, whatever its schedule is.
	firstBackupGrace = 24 * time.Hour
	// firstVerificationGrace is how long a store may hold backups without a verification. It suits a weekly schedule.
	firstVerificationGrace = 8 * 24 * time.Hour
	// emptiedStoreAlert is how long the loss of a store's backups counts as a problem.
	emptiedStoreAlert = 24 * time.Hour
)

// AlmostFull reports whether the use of a volume or a disk has reached FullPercent.
func AlmostFull(used, size object.Bytes) bool { return size > 0 && used*100 >= size*FullPercent }

// SnapshotOverdue reports whether a master has missed a scheduled snapshot.
func SnapshotOverdue(s object.MasterStorage, now time.Time) bool {
	return s.Interval > 0 && !s.Snapshot.IsZero() && now.Sub(s.Snapshot) > 2*s.Interval.D()
}

// RevisionStopped reports whether a revision has failed and was not reverted.
func RevisionStopped(r *object.Revision) bool {
	return r.Status.Phase == object.RevisionPaused || r.Status.Phase == object.RevisionFailed
}

// RevertIsCurrent reports whether a revision has been reverted, and nothing but its revert has followed
// it. newest is the newest revision of its stack.
func RevertIsCurrent(r, newest *object.Revision) bool {
	return r.Status.Phase == object.RevisionReverted && (newest == r || newest.Spec.Number == r.Status.RevertedBy)
}

// RolloutStopped reports whether the rollout of a workload has stopped without a user's request.
func RolloutStopped(w object.Workload) bool {
	r, ok := w.Rollout()
	return ok && !*r.Paused && (r.Status.Phase == object.RolloutFailed || r.Status.Phase == object.RolloutPaused)
}

// lastRun returns the newest run of a job that has one of the phases.
func lastRun(j *object.Job, phases ...object.JobPhase) (object.JobRun, bool) {
	if slices.Contains(phases, j.Status.Phase) {
		return j.Status.Newest(), true
	}
	for _, run := range slices.Backward(j.Status.Runs) {
		if slices.Contains(phases, run.Phase) {
			return run, true
		}
	}
	return object.JobRun{}, false
}

// FailedRun returns the last finished run of a job if it has failed. It remains so while the next run
// is active. Runs that an apply has started do not count, because their revision fails.
func FailedRun(j *object.Job) (object.JobRun, bool) {
	if j.Spec.OneOff != nil { // its user gets the exit code, and no later run would end the alert
		return object.JobRun{}, false
	}
	run, ok := lastRun(j, object.JobSucceeded, object.JobFailed)
	return run, ok && run.Phase == object.JobFailed && (j.Spec.Schedule != "" || j.Status.Hand != "")
}

// MissedRun returns a scheduled time of a job for which no run has started, if none has started since.
// Either the masters had no leader for too long, or the previous run is still active.
func MissedRun(j *object.Job) (at time.Time, why string, ok bool) {
	schedule, _, scheduled := j.Spec.Clock()
	if !scheduled {
		return time.Time{}, "", false
	}
	st := &j.Status
	if n := len(st.Runs); n > 0 && st.Runs[n-1].Phase == object.JobMissed && st.Runs[n-1].Since.After(st.Since) {
		return st.Runs[n-1].Since, st.Runs[n-1].Message, true
	}
	if st.Phase == object.JobRunning && j.Spec.Overlap != "replace" {
		if next := schedule.Next(st.Since); !next.IsZero() && !next.After(st.Clock.Seen) {
			return next, "the previous run is still active", true
		}
	}
	return time.Time{}, "", false
}

// MoveFailure returns when the last move of a volume has failed. It is zero if the move has not failed,
// or if a user has cancelled it.
func MoveFailure(v *object.PersistentVolume) time.Time {
	if m := v.Spec.Move; m != nil && m.Phase == object.MoveFailed && !m.Cancel && !v.Destroyed() {
		return m.Since
	}
	return time.Time{}
}

// nextBackupDeadline returns when the first scheduled run after a time must have succeeded; zero if
// there is none.
func nextBackupDeadline(b *object.Backup, after time.Time) time.Time {
	schedule, ok := b.Spec.Clock()
	if !ok {
		return time.Time{}
	}
	next := schedule.Next(after)
	switch run := b.Status.Run; {
	case next.IsZero():
		return next
	case run.Active() && !run.Verify && b.Status.Failure == "":
		return next.Add(runningBackupGrace)
	}
	return next.Add(backupGrace)
}

// BackupDeadline returns when a backup is overdue unless a run succeeds before then. It is zero for a
// backup without a schedule that has succeeded once, and for a read-only one.
func BackupDeadline(b *object.Backup) time.Time {
	if b.Spec.ReadOnly {
		return time.Time{}
	}
	if good := b.Status.Good; !good.IsZero() {
		return nextBackupDeadline(b, good)
	}
	return earliest(nextBackupDeadline(b, b.CreatedAt), b.CreatedAt.Add(firstBackupGrace+backupGrace))
}

// FirstVerificationDeadline returns when the store of a backup should have been verified. It is zero if it has been,
// with whatever result, or if the backup has saved nothing there.
func FirstVerificationDeadline(b *object.Backup) time.Time {
	if st := &b.Status; !b.Spec.ReadOnly && st.Verified.IsZero() && st.Damage == "" && !st.Filled.IsZero() {
		return st.Filled.Add(firstVerificationGrace)
	}
	return time.Time{}
}

// StoreEmptied reports whether a run has recently found that the store of a backup has lost its contents.
func StoreEmptied(b *object.Backup, now time.Time) bool {
	return now.Sub(b.Status.Emptied) <= emptiedStoreAlert
}

// VolumeBackupDeadline returns when the backup of a volume is overdue. It is zero if the volume has no
// data yet, or if none of the backups saves it on a schedule.
func VolumeBackupDeadline(v *object.PersistentVolume, backups []*object.Backup) (deadline time.Time) {
	if v.Status.InUse.IsZero() {
		return deadline
	}
	for _, b := range backups {
		if !b.Covers(v) {
			continue
		}
		since := v.Status.InUse
		if last := v.Status.Backup; last != nil {
			since = last.Time
		} else if changed := cmp.Or(b.ChangedAt, b.CreatedAt); changed.After(since) { // it may cover the volume only since then
			since = changed
		}
		deadline = earliest(deadline, nextBackupDeadline(b, since))
	}
	return deadline
}

// Overdue reports whether a deadline exists and has passed.
func Overdue(deadline, now time.Time) bool { return !deadline.IsZero() && now.After(deadline) }

// earliest returns the earlier of two times, of which zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Machine is a master or a node.
type Machine struct {
	Role object.Role
	Name string
}

// Expiries has the time at which the newest certificate of each machine expires. It may include
// machines that have left the cluster.
type Expiries map[Machine]time.Time

// Add adds a certificate if it belongs to a machine and has not been revoked.
func (e Expiries) Add(c *object.Certificate) {
	m := Machine{Role: c.Spec.Role, Name: c.Spec.Holder}
	if (m.Role == object.RoleMaster || m.Role == object.RoleNode) && c.Spec.Revoked.IsZero() && c.Spec.Expires.After(e[m]) {
		e[m] = c.Spec.Expires
	}
}
