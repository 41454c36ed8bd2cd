package volumes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// progressPeriod is how often the progress of a transfer is reported; each report is an entry of the masters' log.
const progressPeriod = 2 * time.Second

// abortTime is how long paused pods wait for the end of a transfer that was cancelled. One that hangs in the kernel,
// for example on a network share, must not keep them stopped.
const abortTime = 3 * time.Second

// errWithdrawn ends a transfer whose task the volume no longer has.
var errWithdrawn = errors.New("the task was withdrawn")

// transfer carries out a task between a volume and a store, within its time limit.
func (k *Manager) transfer(ctx context.Context, v *volumeState, x *object.PersistentVolume, t *object.VolumeTask) (*object.BackupCopy, error) {
	if k.cfg.Backups == nil {
		return nil, errors.New("this node does not support backups")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	k.mu.Lock()
	v.transfer, v.cancel = t.ID, cancel
	v.endWithdrawn()
	k.mu.Unlock()
	backups, err := k.cfg.Backups(ctx, x)
	if err != nil {
		return nil, err
	}
	if t.Pause {
		resume, err := k.cfg.Pods.Pause(ctx, x)
		if err != nil {
			return nil, err
		}
		defer resume()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(abortTime, resume) })()
	}
	if limit := t.Backup.Limit; limit > 0 {
		late := time.AfterFunc(limit.D(), func() {
			cancel(fmt.Errorf("its last changes were not saved within %s, so its writer starts again; raise max_stop, or give the volume a backup block", limit))
		})
		defer late.Stop()
	}
	reported := time.Now()
	saved, err := backups.Do(ctx, x, t, func(p object.Transfer) {
		k.mu.Lock()
		defer k.mu.Unlock()
		if time.Since(reported) >= progressPeriod && ctx.Err() == nil {
			data := v.data
			data.Progress, reported = &p, time.Now()
			k.report(v, data)
		}
	})
	if ctx.Err() != nil && (err != nil || t.Pause) { // the writers may have started before the end of the backup
		return nil, context.Cause(ctx)
	}
	return saved, err
}

// endWithdrawn ends the transfer of a volume that no longer has its task; Manager.mu is held.
func (v *volumeState) endWithdrawn() {
	if t := v.object.Spec.Task; v.cancel != nil && (t == nil || t.ID != v.transfer) {
		v.cancel(errWithdrawn)
	}
}
