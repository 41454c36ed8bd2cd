package restic_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

const passphrase = "correct horse battery"

var db = object.Ref{Kind: object.KindVolume, Namespace: "shop", Name: "db"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantReason(t *testing.T, err error, reason string) {
	t.Helper()
	if !restic.Is(err, reason) {
		t.Fatalf("got %v, want an error with the reason %s", err, reason)
	}
	t.Log(restic.Describe(err))
}

func inDirectory(t *testing.T, store string) restic.Repository {
	restictest.Require(t)
	r := restic.Repository{Access: restic.Volumes(store, passphrase)}
	restictest.Init(t, r.Access.Repository, passphrase)
	return r
}

func inBucket(t *testing.T, s3 *restictest.S3) restic.Repository {
	inDirectory(t, filepath.Join(s3.Dir, s3.Bucket))
	return restic.Repository{Access: s3.Authorize(restic.Volumes(s3.Store(), passphrase))}
}

// data returns a directory with one file.
func data(t *testing.T, content []byte) string {
	dir := filepath.Join(t.TempDir(), "-data")
	must(t, os.Mkdir(dir, 0o750))
	must(t, os.WriteFile(filepath.Join(dir, "rows"), content, 0o640))
	return dir
}

func TestSaveAndFetch(t *testing.T) {
	t.Parallel()
	r := inBucket(t, restictest.StartS3(t, "127.0.0.1:0"))
	r.Cache, r.Access.Cluster = t.TempDir(), "c1"
	ctx, dir, at := t.Context(), data(t, []byte("one")), time.Date(2026, 3, 1, 3, 0, 0, 5000, time.UTC)
	must(t, os.Symlink("rows", filepath.Join(dir, "link")))

	gone := "0123456789012345678901234567890123456789012345678901234567890123"
	early, err := r.Save(ctx, dir, restic.SaveOptions{Volume: db, Early: true, Parent: gone})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "rows"), []byte("one, two"), 0))
	of := object.DataVersion{Origin: "shop.db, 1", ID: "shop.db.2", Epoch: 3, Restored: at.Add(-time.Hour)}
	saved, err := r.Save(ctx, dir, restic.SaveOptions{Volume: db, Time: at, Parent: early.ID, Of: of, Unready: "0 2"})
	must(t, err)
	if len(saved.ID) != 64 || saved.Size != 8 || saved.Added == 0 || saved.Time != at || saved.Volume != db {
		t.Errorf("saved %+v", saved)
	}
	listed, err := r.List(ctx)
	must(t, err)
	if len(listed) != 1 || listed[0].ID != saved.ID || listed[0].Size != 8 || listed[0].Time != at || listed[0].Volume != db {
		t.Errorf("listed %+v, saved %+v", listed, saved)
	}
	for _, c := range append(listed, saved) {
		if c.Of != of || c.Unready != "0 2" {
			t.Errorf("the identity of the data is lost in %+v", c)
		}
	}

	to := filepath.Join(t.TempDir(), "restored")
	wantReason(t, r.Fetch(ctx, early.ID, db, to, nil), restic.NoCopy)
	wantReason(t, r.Fetch(ctx, saved.ID, object.Ref{}, to, nil), restic.NoCopy)
	wantReason(t, r.Fetch(ctx, gone, db, to, nil), restic.NoCopy)
	must(t, r.Fetch(ctx, saved.ID, db, to, func(object.Transfer) {}))
	if content, err := os.ReadFile(filepath.Join(to, "link")); string(content) != "one, two" {
		t.Errorf("restored %q, %v", content, err)
	}
	if info, err := os.Stat(to); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("the directory is %v, %v", info, err)
	}
	if left, _ := os.ReadDir(filepath.Dir(to)); len(left) != 1 {
		t.Errorf("left behind: %v", left)
	}
}
