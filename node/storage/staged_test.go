package storage

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestStagedSnapshotIsTakenOnce(t *testing.T) {
	s, v := openForBackups(t), volume("db")
	current := filepath.Join(s.mustAttach(t, "pod", v), "rows")
	write(t, current, "current")
	task := &object.VolumeTask{ID: "1", Do: object.VolumeFetch, Snapshot: "staged", Backup: &object.VolumeBackup{}}
	err := s.Fetch(t.Context(), &v.Source, task, func(_ context.Context, to string) error {
		if err := os.Mkdir(to, 0o700); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, "rows"), []byte("restored"), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	to := filepath.Join(t.TempDir(), "data")
	for _, want := range []bool{true, false} {
		if found, err := s.TakeSnapshot(t.Context(), &v.Source, "staged", to); err != nil || found != want {
			t.Fatalf("found is %v, with the error %v", found, err)
		}
	}
	wantFile(t, filepath.Join(to, "rows"), "restored")
	wantFile(t, current, "current")
}
