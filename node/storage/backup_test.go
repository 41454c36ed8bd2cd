package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

func openForBackups(t *testing.T) *Storage {
	t.Helper()
	asRoot(t)
	dir := t.TempDir()
	s, err := Open(filepath.Join(dir, "data"), filepath.Join(dir, "mounts"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func TestBackupProgramCannotLeaveTheVolume(t *testing.T) {
	s, outside := openForBackups(t), t.TempDir()
	v := &object.PodVolume{Source: object.VolumeSource{ID: "db"}}
	dir, err := s.Attach(t.Context(), "pod", v)
	if err := errors.Join(err, os.WriteFile(filepath.Join(outside, "key"), nil, 0o600), os.Symlink(outside, filepath.Join(dir, "link"))); err != nil {
		t.Fatal(err)
	}
	err = s.BackUp(t.Context(), &v.Source, &object.VolumeTask{Live: true, Backup: &object.VolumeBackup{Early: true}}, func(_ context.Context, dir string) error {
		if _, err := os.ReadFile(filepath.Join(dir, "link", "key")); !errors.Is(err, unix.ELOOP) {
			t.Errorf("reading through a link: %v", err)
		}
		if err := os.WriteFile(filepath.Join(dir, "new"), nil, 0o600); !errors.Is(err, unix.EROFS) {
			t.Errorf("writing: %v", err)
		}
		if err := s.Retain([]string{"pod"}, nil); err != nil { // it must leave the mount alone
			return err
		}
		_, err := os.Readlink(filepath.Join(dir, "link"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The second pass has to read a file again that changed during the first one, even if its times say otherwise.
func TestSecondPassSeesRecentFilesAsChanged(t *testing.T) {
	s := openForBackups(t)
	v := &object.PodVolume{Source: object.VolumeSource{ID: "db"}}
	dir, err := s.Attach(t.Context(), "pod", v)
	file := filepath.Join(dir, "pages")
	if err := errors.Join(err, os.WriteFile(file, []byte("a"), 0o640)); err != nil {
		t.Fatal(err)
	}
	pass := func(firstBegan time.Time) os.FileInfo {
		task := &object.VolumeTask{Backup: &object.VolumeBackup{Copy: object.BackupCopy{Time: firstBegan}}}
		err := s.BackUp(t.Context(), &v.Source, task, func(context.Context, string) error { return nil })
		is, statErr := os.Stat(file)
		if err := errors.Join(err, statErr); err != nil {
			t.Fatal(err)
		}
		return is
	}
	was := pass(time.Now().Add(time.Hour))
	is := was
	for i := 0; i < 10_000 && changed(is).Equal(changed(was)); i++ { // until the kernel's clock has ticked
		is = pass(changed(was))
	}
	if changed(is).Equal(changed(was)) || !is.ModTime().Equal(was.ModTime()) || is.Mode() != was.Mode() {
		t.Errorf("before: %v %v %v, after: %v %v %v", changed(was), was.ModTime(), was.Mode(), changed(is), is.ModTime(), is.Mode())
	}
	if !changed(pass(time.Now().Add(time.Hour))).Equal(changed(is)) {
		t.Error("a file that is older than the first pass is read again")
	}
}

// A pod gets the volume only with the whole backup, wherever an earlier attempt has ended.
func TestRefill(t *testing.T) {
	for name, source := range map[string]object.VolumeSource{"directory": {ID: "db"}, "enforced": {ID: "db", Enforced: true}} {
		t.Run(name, func(t *testing.T) {
			s := openForBackups(t)
			v := &object.PodVolume{Volume: "db", Source: source, Size: 16 << 20, InUse: true, Refill: true}
			task := &object.VolumeTask{Do: object.VolumeRestore, Snapshot: object.BackupSnapshot, Backup: &object.VolumeBackup{Refill: true}}
			refill := func(content string, failure error) error {
				return s.Refill(t.Context(), &v.Source, v.Size, task, func(_ context.Context, to string) error {
					return errors.Join(os.Mkdir(to, 0o750), os.WriteFile(filepath.Join(to, content), nil, 0o600), failure)
				})
			}
			isRefused := func(when string) {
				if _, err := s.Attach(t.Context(), "pod", v); err == nil || !strings.Contains(err.Error(), "being restored") {
					t.Fatalf("%s: %v", when, err)
				}
			}
			isRefused("at first")
			if refill("half", errors.New("the store is unreachable")) == nil {
				t.Fatal("a failed download is a success")
			}
			isRefused("after a failed download")
			if err := errors.Join(refill("unmarked", nil), os.Remove(s.knownPath(&v.Source))); err != nil {
				t.Fatal(err)
			}
			isRefused("after a power cut before the mark")
			if err := errors.Join(refill("whole", nil), refill("repeated", nil)); err != nil {
				t.Fatal(err)
			}
			dir, err := s.Attach(t.Context(), "pod", v)
			entries, readErr := os.ReadDir(dir)
			is, statErr := os.Stat(dir)
			data, measureErr := s.Measure(t.Context(), &v.Source)
			if err := errors.Join(err, readErr, statErr, measureErr); err != nil {
				t.Fatal(err)
			}
			if len(entries) != 1 || entries[0].Name() != "whole" || is.Mode().Perm() != 0o750 || len(data.Snapshots) > 0 {
				t.Errorf("the volume has %v, the mode %v and the snapshots %v", entries, is.Mode(), data.Snapshots)
			}
		})
	}
}
