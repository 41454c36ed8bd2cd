package master

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// backupRetryDelay is how long a step waits if the masters cannot confirm the leader or accept a write.
const backupRetryDelay = time.Second

// backupStep identifies a step that waits for the leader. A changed specification makes it another step, so
// that correcting the location of a store ends the work on the wrong one.
type backupStep struct {
	backup  object.Ref
	version uint64
	run     object.BackupRequest
	began   int64
	step    object.BackupStep
}

// stepOf returns the step of a backup's run, or the zero value if it does not wait for the leader.
func stepOf(b *object.Backup) backupStep {
	run := b.Status.Run
	if !run.NeedsStore() {
		return backupStep{}
	}
	return backupStep{b.Ref(), b.Version, run.Request(), run.Began.UnixNano(), run.Step}
}

// runBackups does the steps of backups that need their stores, each in a goroutine of its own. It runs on the
// leader until ctx ends.
func (m *Master) runBackups(ctx context.Context) {
	if m.config.Backups == nil {
		return
	}
	var steps sync.WaitGroup
	defer steps.Wait()
	running := map[backupStep]context.CancelFunc{}
	for ctx.Err() == nil {
		v, waiting := m.node.Snapshot(), map[backupStep]bool{}
		for b := range state.All[*object.Backup](v, object.KindBackup) {
			step := stepOf(b)
			if waiting[step] = true; step != (backupStep{}) && running[step] == nil {
				inner, cancel := context.WithCancel(ctx)
				running[step] = cancel
				steps.Go(func() { m.doBackupStep(inner, step) })
			}
		}
		for step, cancel := range running {
			if !waiting[step] {
				cancel()
				delete(running, step)
			}
		}
		if err := m.awaitChange(ctx, v.Index(), func(e state.Event) bool { return e.Ref.Kind == object.KindBackup }); err != nil {
			pause(ctx, watchRetryDelay) // the watch has lagged, or the state was restored
		}
	}
}

// awaitChange returns when a matching event has occurred after an index.
func (m *Master) awaitChange(ctx context.Context, index uint64, matches func(state.Event) bool) error {
	w, err := m.node.Watch(index)
	if err != nil {
		return err
	}
	for {
		batch, err := w.Next(ctx)
		if err != nil || slices.ContainsFunc(batch.Events, matches) {
			return err
		}
	}
}

// doBackupStep does a step and records its result, unless ctx ends first.
func (m *Master) doBackupStep(ctx context.Context, step backupStep) {
	for m.node.Barrier(ctx) != nil { // a master that no longer leads must leave the store alone
		if !pause(ctx, backupRetryDelay) {
			return
		}
	}
	v := m.node.Snapshot()
	b, ok := state.Find[*object.Backup](v, step.backup)
	if !ok || stepOf(b) != step {
		return
	}
	var saved object.BackupCopy
	store, err := api.StoreOf(v, m.config.Keys, b)
	if err == nil {
		if panicked := catchPanic(func() { saved, err = m.config.Backups.Step(ctx, store, m.Cluster()) }); panicked != nil {
			err = panicked
		}
	}
	if ctx.Err() != nil {
		return
	}
	failure := ""
	if err != nil {
		failure = err.Error()
		if e, ok := errors.AsType[*object.Error](err); ok && e.Hint != "" {
			failure = strings.TrimRight(failure, ".") + ". " + e.Hint
		}
		m.log.Warn("a step of a backup failed", "backup", step.backup.String(), "step", step.step, "error", err)
	}
	for {
		b, ok := state.Find[*object.Backup](m.node.Snapshot(), step.backup)
		if !ok || stepOf(b) != step {
			return
		}
		now := m.config.Now().UTC()
		status, c := b.Status.AfterStep(saved, failure, now), object.Changeset{Author: "master", Time: now}
		c.SetStatus(b, &status)
		if _, err := m.node.Propose(ctx, c); err == nil || !object.IsCode(err, object.CodeConflict) && !pause(ctx, backupRetryDelay) {
			return
		}
	}
}

// pause waits for a duration, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
