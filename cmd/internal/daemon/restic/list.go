package restic

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Snapshot is a snapshot that Berth has made.
type Snapshot struct {
	object.BackupCopy
	Cluster string // the ID of the cluster that made it
	Early   bool   // no backup: the first pass over changing files, or a dump that may be incomplete
	Tree    string // the same in snapshots with the same files
	// Commands is the backup block with which a dump was made, and nil for a backup of files.
	Commands *object.VolumeBackupSpec
	// Image is the ImageKey of the image that it contains, and Needs has those of the images that a state runs.
	Image string
	Needs []string

	imageName string // only written, for users of restic
	dense     bool   // it is known that no file had holes
	links     []link // the symbolic links that restic may not have saved correctly
}

// storedSnapshot is a snapshot as restic lists it.
type storedSnapshot struct {
	ID       string
	Time     time.Time
	Tree     string
	Hostname string
	Tags     []string
	Summary  struct {
		Added int64 `json:"data_added_packed"`
	}
}

// Snapshots returns all snapshots that Berth has made, oldest first.
func (r Repository) Snapshots(ctx context.Context) ([]Snapshot, error) { return r.snapshots(ctx) }

func (r Repository) snapshots(ctx context.Context, filter ...string) ([]Snapshot, error) {
	args := append([]string{"snapshots"}, filter...)
	stored, err := query[[]storedSnapshot](ctx, r, args...)
	if Is(err, incompleteList) { // the retention may just have removed a snapshot
		stored, err = query[[]storedSnapshot](ctx, r, args...)
	}
	var out []Snapshot
	for _, s := range stored {
		if snapshot, ok := s.parse(); ok {
			out = append(out, snapshot)
		}
	}
	slices.SortFunc(out, func(a, b Snapshot) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID)) })
	return out, err
}

// List returns the backups that can be restored, oldest first.
func (r Repository) List(ctx context.Context) ([]object.BackupCopy, error) {
	snapshots, err := r.snapshots(ctx)
	var out []object.BackupCopy
	for _, s := range snapshots {
		if !s.Early {
			out = append(out, s.BackupCopy)
		}
	}
	return out, err
}

// files returns the IDs of the repository's files of a type, such as locks.
func (r Repository) files(ctx context.Context, fileType string) ([]string, error) {
	var list strings.Builder
	err := r.run(ctx, command{args: []string{"list", fileType, "--no-lock"}, stdout: &list})
	return strings.Fields(list.String()), err
}

var snapshotID = regexp.MustCompile(`^[0-9a-f]{8,64}$`)

// find returns the snapshot whose ID starts with id.
func (r Repository) find(ctx context.Context, id string) (Snapshot, error) {
	if snapshotID.MatchString(id) {
		all, err := r.snapshots(ctx)
		if err != nil {
			return Snapshot{}, err
		}
		if all = slices.DeleteFunc(all, func(s Snapshot) bool { return !strings.HasPrefix(s.ID, id) }); len(all) == 1 {
			return all[0], nil
		}
		// restic only warns of a snapshot that it cannot read.
		files, err := r.files(ctx, "snapshots")
		if err != nil {
			return Snapshot{}, err
		}
		if len(id) == 64 && slices.Contains(files, id) {
			return Snapshot{}, r.fail(Damaged, "the snapshot "+id+" cannot be read")
		}
	}
	return Snapshot{}, r.fail(NoCopy, "no snapshot has the ID "+strconv.Quote(id))
}
