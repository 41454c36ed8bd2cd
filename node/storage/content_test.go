package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// mustUse returns the directory of a volume to which a pod has written.
func (s *Storage) mustUse(t *testing.T, v *object.PodVolume) string {
	t.Helper()
	dir := s.mustAttach(t, "first", v)
	write(t, filepath.Join(dir, "rows"), "1")
	s.SetInUse(&v.Source, true)
	if _, err := s.Measure(t.Context(), &v.Source); err != nil {
		t.Fatal(err)
	}
	return dir
}

// wantMissing checks that no pod, measurement, snapshot or backup accepts a volume.
func (s *Storage) wantMissing(t *testing.T, v *object.PodVolume) {
	t.Helper()
	_, err := s.Attach(t.Context(), "next", v)
	wantError(t, err, "its data is missing")
	_, err = s.Measure(t.Context(), &v.Source)
	wantError(t, err, "its data is missing")
	err = s.Do(t.Context(), &v.Source, &object.VolumeTask{Do: object.VolumeSnapshot, Snapshot: "empty"})
	wantError(t, err, "its data is missing")
	err = s.BackUp(t.Context(), &v.Source, &object.VolumeTask{Backup: &object.VolumeBackup{}}, func(context.Context, string) error { return nil })
	wantError(t, err, "its data is missing")
}

func TestEmptiedVolumeIsMissing(t *testing.T) {
	for name, source := range map[string]object.VolumeSource{
		"directory": {ID: "a"},
		"imported":  {ID: "a", Path: t.TempDir(), Imported: true},
		"shared":    {ID: "a", Path: t.TempDir(), Remote: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := open(t)
			v := &object.PodVolume{Source: source}
			dir := s.mustUse(t, v)
			if err := os.Rename(filepath.Join(dir, "rows"), filepath.Join(dir, "lost+found")); err != nil {
				t.Fatal(err)
			}
			if source.Remote {
				s, _ = open(t) // another node
			}
			s.wantMissing(t, v)
			if err := s.AcceptContent(t.Context(), &v.Source); err != nil {
				t.Fatal(err)
			}
			s.mustAttach(t, "next", v)
		})
	}
}

func TestVolumeMayBeEmptyUntilItHasFilesInUse(t *testing.T) {
	s, _ := open(t)
	v := volume("a")
	file := filepath.Join(s.mustAttach(t, "first", v), "unfinished")
	write(t, file, "1")
	_, err := s.Measure(t.Context(), &v.Source)
	if err := errors.Join(err, os.Remove(file)); err != nil {
		t.Fatal(err)
	}
	v.InUse = true
	s.SetInUse(&v.Source, true)
	s.mustAttach(t, "next", v)
}

func TestVolumeThatBeganEmpty(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	begin := func() (*Storage, *object.PodVolume, string) {
		s, _ := open(t)
		v := volume("a")
		s.SetInUse(&v.Source, true)
		return s, v, filepath.Join(s.mustUse(t, v), "rows")
	}

	// A running pod may empty it. Afterwards it may also be empty after a power cut.
	s, v, file := begin()
	must(os.Remove(file))
	s.mustUse(t, v)
	must(s.Release("first"))
	must(os.Remove(file))
	s.mustAttach(t, "next", v)

	// Its files disappear while no pod is running.
	s, v, file = begin()
	must(s.Release("first"))
	must(os.Remove(file))
	s.wantMissing(t, v)

	// Another directory takes its place while a pod is running.
	s, v, file = begin()
	must(os.Rename(filepath.Dir(file), filepath.Dir(file)+".away"))
	must(os.Mkdir(filepath.Dir(file), 0o700))
	s.wantMissing(t, v)
}

func TestEmptyMountPointOnABlankNode(t *testing.T) {
	s, _ := open(t)
	s.wantMissing(t, &object.PodVolume{InUse: true, Source: object.VolumeSource{ID: "a", Path: t.TempDir(), Imported: true}})
}

func TestEmptiedImageFileIsMissing(t *testing.T) {
	asRoot(t)
	s, _ := open(t)
	v := volume("a", enforced(8*mib))
	if err := os.RemoveAll(s.mustUse(t, v)); err != nil {
		t.Fatal(err)
	}
	s.wantMissing(t, v)
	if err := errors.Join(s.Close(), os.Truncate(filepath.Join(s.own, v.Source.ID+".ext4"), 0)); err != nil {
		t.Fatal(err)
	}
	s.wantMissing(t, v)
}

func TestUnreadableMarksAreNotAbsent(t *testing.T) {
	s, _ := open(t)
	v := volume("a")
	dir, marks := s.mustUse(t, v), filepath.Join(s.own, knownDirectory)
	if err := errors.Join(os.RemoveAll(marks), os.Symlink(marks, marks)); err != nil { // not even root can read a loop
		t.Fatal(err)
	}
	task := &object.VolumeTask{Snapshot: "backup", Backup: &object.VolumeBackup{Refill: true}}
	err := s.Refill(t.Context(), &v.Source, 0, task, func(_ context.Context, to string) error { return os.Mkdir(to, 0o700) })
	wantError(t, err, "symbolic links")
	wantFile(t, filepath.Join(dir, "rows"), "1")
	_, err = s.Scan(nil)
	wantError(t, err, "symbolic links")
}
