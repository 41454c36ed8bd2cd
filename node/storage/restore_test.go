package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/mounts"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// mountDisk mounts a small file system. It is shared, like all mounts of a machine with systemd.
func mountDisk(t *testing.T, dir string) {
	t.Helper()
	noErrors(t, os.MkdirAll(dir, 0o755), unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"), unix.Mount("", dir, "", unix.MS_SHARED, ""))
	t.Cleanup(func() { mounts.Unmount(dir) })
}

// withSecondDisk returns an imported directory with the files v and a/sub/v, of which the second is on another disk.
func withSecondDisk(t *testing.T) (v *object.PodVolume, in func(string) string) {
	asRoot(t)
	dir := filepath.Join(t.TempDir(), "media")
	in = func(name string) string { return filepath.Join(dir, name) }
	mountDisk(t, dir)
	mountDisk(t, in("a/sub"))
	write(t, in("v"), "outer")
	write(t, in("a/sub/v"), "inner")
	return volume("media", at(dir), func(v *object.PodVolume) { v.Source.Imported = true }), in
}

// fetchWith creates the snapshot "backup" as the download of a backup does.
func fetchWith(t *testing.T, s *Storage, v *object.PodVolume, fill func(dir string)) {
	t.Helper()
	noErrors(t, s.Fetch(t.Context(), &v.Source, &object.VolumeTask{Snapshot: "backup", Backup: &object.VolumeBackup{}}, func(_ context.Context, to string) error {
		err := os.Mkdir(to, 0o755)
		fill(to)
		return err
	}))
}

func TestMountsAreBackedUpAndRestored(t *testing.T) {
	v, in := withSecondDisk(t)
	s, _ := open(t)
	noErrors(t, os.Symlink("v", in("a/sub/link")))
	saved := filepath.Join(t.TempDir(), "saved")
	noErrors(t, s.BackUp(t.Context(), &v.Source, &object.VolumeTask{Backup: &object.VolumeBackup{}}, func(_ context.Context, dir string) error {
		if _, err := os.ReadFile(dir + "/a/sub/link"); !errors.Is(err, unix.ELOOP) {
			t.Errorf("reading through a link on the second disk: %v", err)
		}
		return copyTree(dir, saved, s.none)
	}))
	wantFile(t, in("a/sub/v"), "inner") // the disk is still mounted
	write(t, in("a/sub/v"), "changed")
	write(t, in("a/sub/new"), "")
	fetchWith(t, s, v, func(dir string) { noErrors(t, replaceContent(dir, saved, s.none)) })
	noErrors(t, s.Do(t.Context(), &v.Source, task(object.VolumeRestore, "backup")))
	wantFile(t, s.mustAttach(t, "pod", v)+"/v", "outer")
	wantFile(t, in("a/sub/v"), "inner")
	if got := names(t, in("a/sub")); got != "link v" {
		t.Errorf("the second disk has %s", got)
	}
}

func TestFailedRestoreLeavesTheData(t *testing.T) {
	for message, prepare := range map[string]func(in func(string) string) error{
		"no space left": func(func(string) string) error { return nil },
		"mounted read-only": func(in func(string) string) error {
			return unix.Mount("", in("a/sub"), "", unix.MS_REMOUNT|unix.MS_RDONLY, "")
		},
		"file is mounted": func(in func(string) string) error { return unix.Mount(in("v"), in("v"), "", unix.MS_BIND, "") },
	} {
		t.Run(message, func(t *testing.T) {
			v, in := withSecondDisk(t)
			s, _ := open(t)
			noErrors(t, prepare(in))
			fetchWith(t, s, v, func(dir string) { write(t, dir+"/large", strings.Repeat("x", 2*mib)) })
			wantError(t, s.Do(t.Context(), &v.Source, task(object.VolumeRestore, "backup")), message)
			wantFile(t, s.mustAttach(t, "pod", v)+"/v", "outer")
			wantFile(t, in("a/sub/v"), "inner")
		})
	}
}

// endsWhen is a context that ends once a condition holds, like an agent that is killed at that moment.
type endsWhen struct {
	context.Context
	holds func() bool
}

func (c endsWhen) Err() error {
	if c.holds() {
		return context.Canceled
	}
	return nil
}

func TestInterruptedRestoreKeepsPodsWaiting(t *testing.T) {
	asRoot(t)
	for next, want := range map[string]string{"backup": "saved", beforeRestore: "current"} {
		s, dir := open(t)
		v := volume("db", enforced(16*mib))
		data := s.mustAttach(t, "pod", v)
		write(t, data+"/current", "rows")
		fetchWith(t, s, v, func(dir string) { write(t, dir+"/saved", "rows") })
		killed := endsWhen{t.Context(), func() bool { return names(t, data) == "saved" }} // the file is still empty
		wantError(t, s.Do(killed, &v.Source, task(object.VolumeRestore, "backup")), object.RestoreUnfinished)
		noErrors(t, s.Close())

		s = reopen(t, dir)
		_, attach := s.Attach(t.Context(), "pod", v)
		for _, err := range []error{
			attach,
			s.BackUp(t.Context(), &v.Source, &object.VolumeTask{Backup: &object.VolumeBackup{}}, func(context.Context, string) error { return nil }),
			s.Do(t.Context(), &v.Source, task(object.VolumeSnapshot, "half")),
			s.Do(t.Context(), &v.Source, task(object.VolumeForget, beforeRestore)),
			s.Do(t.Context(), &v.Source, task(object.VolumeRestore, "none")),
		} {
			wantError(t, err, "--from "+beforeRestore)
		}
		noErrors(t, s.Do(t.Context(), &v.Source, task(object.VolumeRestore, next)))
		if got := names(t, s.mustAttach(t, "pod", v)); got != want {
			t.Errorf("after the restore of %s, the volume has %s", next, got)
		}
		wantFile(t, filepath.Join(data, want), "rows")
	}
}

func TestFailedRestoreCreatesNoEmptyVolume(t *testing.T) {
	s, _ := open(t)
	v := volume("db")
	data := s.mustAttach(t, "pod", v)
	write(t, data+"/rows", "one")
	noErrors(t, s.Do(t.Context(), &v.Source, task(object.VolumeSnapshot, "first")), os.RemoveAll(data))
	wantError(t, s.Do(t.Context(), &v.Source, task(object.VolumeRestore, "none")), "there is no snapshot")
	_, err := s.Attach(t.Context(), "pod", v)
	wantError(t, err, "its data is missing")
	noErrors(t, s.Do(t.Context(), &v.Source, task(object.VolumeRestore, "first")))
	wantFile(t, s.mustAttach(t, "pod", v)+"/rows", "one")
}

//tier:long
func TestRestoresKeepHoles(t *testing.T) {
	asRoot(t)
	for name, class := range map[string]func(*object.PodVolume){"directory": plain, "enforced": enforced(16 * mib), "btrfs": at(onBtrfs(t))} {
		s, _ := open(t)
		v := volume("db", class)
		data := s.mustAttach(t, "pod", v)
		fetchWith(t, s, v, func(dir string) {
			write(t, dir+"/sparse", "begin")
			noErrors(t, os.Truncate(dir+"/sparse", 64*mib))
		})
		noErrors(t, s.Do(t.Context(), &v.Source, task(object.VolumeRestore, "backup")))
		is, err := os.Stat(data + "/sparse")
		if noErrors(t, err); is.Size() != 64*mib || blocks(is) > mib {
			t.Errorf("%s: the file has %d bytes, and uses %s", name, is.Size(), blocks(is))
		}
	}
}

//tier:long
func TestNestedSubvolumeIsNotOmitted(t *testing.T) {
	asRoot(t)
	disk := onBtrfs(t)
	s, _ := open(t)
	class := &object.VolumeClass{Meta: object.Meta{Name: "fast"}, Spec: object.VolumeClassSpec{Directory: &object.DirectoryStorage{Path: disk}}}
	if got := s.SnapshotClasses([]*object.VolumeClass{class}); !slices.Contains(got, "fast") {
		t.Errorf("the classes with snapshots are %v", got)
	}
	v := volume("db", at(disk))
	data := s.mustAttach(t, "pod", v)
	noErrors(t, makeData(data+"/nested"))
	write(t, data+"/nested/rows", "one")
	if is, err := s.Measure(t.Context(), &v.Source); err != nil || is.Live {
		t.Errorf("%+v, %v", is, err)
	}
	live := &object.VolumeTask{Live: true, Backup: &object.VolumeBackup{}}
	wantError(t, s.BackUp(t.Context(), &v.Source, live, func(context.Context, string) error { return nil }), "cannot copy it")
	noErrors(t, s.Do(t.Context(), &v.Source, task(object.VolumeSnapshot, "first")))
	wantFile(t, data+".snapshots/first/nested/rows", "one")
}
