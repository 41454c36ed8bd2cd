package restic

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Init creates the repository. restic refuses to overwrite one.
func (r Repository) Init(ctx context.Context) error {
	if err := r.CheckMounted(); err != nil {
		return err
	}
	return r.run(ctx, command{args: []string{"init"}})
}

// CheckMounted returns an error if the directory of the store does not exist. It may be a network share that is not mounted.
func (r Repository) CheckMounted() error {
	if _, s3 := r.endpoint(); !s3 {
		store := filepath.Dir(r.Access.Repository)
		info, err := os.Stat(store)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return r.fail(Unreachable, err.Error())
		}
		if err != nil || !info.IsDir() {
			return &object.Error{Code: object.CodeNotFound, Reason: NoRepository, Message: "the directory " + store + " does not exist",
				Hint: "Mount it at this path on all masters, and on the nodes whose volumes are backed up."}
		}
	}
	return nil
}

// AdmitNodes adds the key of ForNodes to the repository, unless it is there. It also removes stale locks, because
// a node cannot know that a process of this machine has ended.
func (r Repository) AdmitNodes(ctx context.Context) error {
	nodes, err := ForNodes(r.Access)
	if err != nil {
		return err
	}
	if err := (Repository{Access: nodes, Cache: r.Cache}).removeStaleLocks(ctx); !Is(err, WrongPassphrase) {
		return err
	}
	return r.runLocking(ctx, command{args: []string{"key", "add", "--user", "nodes", "--host", "berth"}, stdin: nodes.Password + "\n"})
}

// Opens returns an error unless the password opens the repository.
func (r Repository) Opens(ctx context.Context) error {
	_, err := r.files(ctx, "locks")
	return err
}

// Forget removes snapshots. Their data stays in the repository until it is pruned.
func (r Repository) Forget(ctx context.Context, snapshots []Snapshot) error {
	if len(snapshots) == 0 {
		return nil
	}
	args := []string{"forget"}
	for _, s := range snapshots {
		args = append(args, s.ID)
	}
	return r.runLocking(ctx, command{args: args})
}

// Prune deletes the data that no snapshot needs.
func (r Repository) Prune(ctx context.Context) error {
	return r.runLocking(ctx, command{args: []string{"prune"}})
}

// Check looks for missing data, and with readData also reads and authenticates all data. It takes no lock, which
// would keep restores waiting, so the caller must not prune meanwhile.
func (r Repository) Check(ctx context.Context, readData bool) error {
	// Without any cache, restic makes a request for each directory. Without --with-cache, it makes an empty cache
	// inside the usual one, so that no cached file hides damage to the stored one.
	args := []string{"check", "--no-lock"}
	if readData {
		args = append(args, "--read-data")
	}
	if r.Cache != "" {
		if err := os.MkdirAll(r.Cache, 0o700); err != nil {
			return err
		}
	}
	err := r.run(ctx, command{args: args})
	if e, ok := errors.AsType[*object.Error](err); ok && e.Reason == "" && strings.HasPrefix(e.Message, "restic check") {
		return r.fail(Damaged, e.Message)
	}
	return err
}
