package restic

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Init creates the repository. The directory of its store must exist, because a missing one may be a network
// share that is not mounted. restic refuses to overwrite a repository.
func (r Repository) Init(ctx context.Context) error {
	if _, s3 := r.endpoint(); !s3 {
		store := filepath.Dir(r.Access.Repository)
		if info, err := os.Stat(store); err != nil || !info.IsDir() {
			return &object.Error{Code: object.CodeNotFound, Reason: NoRepository, Message: "the directory " + store + " does not exist",
				Hint: "Mount it at this path on all masters, and on the nodes whose volumes are backed up."}
		}
	}
	return r.run(ctx, command{args: []string{"init"}})
}

// AdmitNodes adds the key of ForNodes to the repository, unless it is there.
func (r Repository) AdmitNodes(ctx context.Context) error {
	nodes, err := ForNodes(r.Access)
	if err != nil {
		return err
	}
	if err := (Repository{Access: nodes, Cache: r.Cache}).findKey(ctx); !Is(err, WrongPassphrase) {
		return err
	}
	return r.runLocking(ctx, command{args: []string{"key", "add", "--user", "nodes", "--host", "berth"}, stdin: nodes.Password + "\n"})
}

// Prune deletes the data that no snapshot needs.
func (r Repository) Prune(ctx context.Context) error {
	return r.runLocking(ctx, command{args: []string{"prune"}})
}

// Check looks for missing data, and with readData also reads and authenticates all data. It takes no lock, which
// would keep restores waiting, so the caller must not prune meanwhile.
func (r Repository) Check(ctx context.Context, readData bool) error {
	args := []string{"check", "--no-lock"}
	if readData {
		args = append(args, "--read-data")
	}
	r.Cache = "" // a cached file would hide damage to the stored one
	err := r.run(ctx, command{args: args})
	if e, ok := errors.AsType[*object.Error](err); ok && e.Reason == "" && strings.HasPrefix(e.Message, "restic check") {
		return r.fail(Damaged, e.Message)
	}
	return err
}
