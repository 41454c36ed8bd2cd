package restic

import (
	"context"
	"os"
	"time"
)

// lockLifetime is how long restic's locks are valid. A running process renews its lock every five minutes.
const lockLifetime = 30 * time.Minute

// storedLock is a lock as restic stores it.
type storedLock struct {
	Time     time.Time
	Hostname string
	PID      int
}

// stale reports whether the process that made the lock has ended.
func (l storedLock) stale() bool {
	host, err := os.Hostname()
	return time.Since(l.Time) > lockLifetime || err == nil && l.Hostname == host && !mayBeRestic(l.PID)
}

// runLocking runs a command that locks the repository.
func (r Repository) runLocking(ctx context.Context, c command) error {
	return r.whenUnlocked(ctx, func() error { return r.run(ctx, c) })
}

// whenUnlocked calls do. If that finds the repository locked, stale locks are removed, and it is repeated for as
// long as short operations of other processes take.
func (r Repository) whenUnlocked(ctx context.Context, do func() error) error {
	err := do()
	for began, pause := time.Now(), time.Duration(0); Is(err, Locked); pause = patience / 10 {
		if pause > 0 && time.Since(began) > patience {
			break
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
		if err := r.removeStaleLocks(ctx); err != nil {
			return err
		}
		err = do()
	}
	return err
}

// removeStaleLocks removes the locks if all of them are stale. It does not let restic unlock decide that, because
// restic sends SIGHUP to the process that a lock names. After a reboot, that ID belongs to another process, and
// the owner of a store could name any.
func (r Repository) removeStaleLocks(ctx context.Context) error {
	ids, err := r.files(ctx, "locks")
	if err != nil || len(ids) == 0 {
		return err
	}
	for _, id := range ids {
		if !snapshotID.MatchString(id) {
			return nil
		}
		// A damaged lock counts as stale. After another error, such as that of a lock that has just been renewed,
		// the caller's next attempt decides.
		if lock, err := query[storedLock](ctx, r, "cat", "lock", id); !Is(err, Damaged) && (err != nil || !lock.stale()) {
			return context.Cause(ctx)
		}
	}
	return r.run(ctx, command{args: []string{"unlock", "--remove-all"}})
}
