package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// What every kind of storage does, whatever the data lies on.
func TestVolumeKeepsItsData(t *testing.T) {
	admins := t.TempDir()
	for _, c := range []struct {
		name   string
		mounts bool
		change func(*object.PodVolume)
	}{
		{"the node's own directory", false, func(*object.PodVolume) {}},
		{"a directory of a class", false, at(admins)},
		{"network storage that an administrator has mounted", false, func(v *object.PodVolume) { v.Source.Path, v.Source.Remote = admins, true }},
		{"a file with a file system", true, enforced(32 * mib)},
		{"such a file in a directory of a class", true, func(v *object.PodVolume) { at(admins)(v); enforced(32 * mib)(v) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.mounts {
				asRoot(t)
			}
			s, dir := open(t)
			v := volume("db-0-data", c.change)
			v.Source.ID += strings.ReplaceAll(c.name, " ", "-")
			data := s.mustAttach(t, "pod1", v)
			if have := names(t, data); have != "" {
				t.Errorf("a new volume has %s", have)
			}
			write(t, filepath.Join(data, "rows"), "1")
			if again := s.mustAttach(t, "pod1", v); again != data {
				t.Errorf("attached again at %s, not %s", again, data)
			}

			s = reopen(t, dir) // the agent was restarted, and the pod has run on
			if found, ok := s.Attached("pod1", v); !ok || found != data {
				t.Errorf("the next process finds %q, %v", found, ok)
			}
			wantFile(t, filepath.Join(data, "rows"), "1")

			if err := s.Close(); err != nil { // the machine was restarted: mounts are gone
				t.Fatal(err)
			}
			s = reopen(t, dir)
			if _, ok := s.Attached("pod1", v); ok == c.mounts {
				t.Errorf("after a restart of the machine it is attached: %v", ok)
			}
			wantFile(t, filepath.Join(s.mustAttach(t, "pod2", v), "rows"), "1")

			is, err := s.Measure(t.Context(), &v.Source)
			if err != nil || is.Used < 4096 || time.Since(is.Written).Abs() > time.Minute || is.Measured.IsZero() {
				t.Errorf("measured %+v, %v", is, err)
			}
			purge := &object.VolumeTask{ID: "1", Do: object.VolumePurge}
			for range 2 {
				if err := s.Release("pod2"); err != nil {
					t.Fatal(err)
				}
				if err := s.Do(t.Context(), &v.Source, purge); err != nil {
					t.Fatal(err)
				}
			}
			if have := names(t, admins) + names(t, filepath.Join(dir, "data")); have != "" && have != ".known" {
				t.Errorf("purged, and %s is left", have)
			}
		})
	}
}

// A volume that two pods mount stays until the last of them has ended.
func TestLastPodUnmounts(t *testing.T) {
	asRoot(t)
	s, dir := open(t)
	v := volume("shared", enforced(16*mib))
	data := s.mustAttach(t, "pod1", v)
	s.mustAttach(t, "pod2", v)
	write(t, filepath.Join(data, "file"), "text")
	if err := s.Release("pod1"); err != nil {
		t.Fatal(err)
	}
	wantFile(t, filepath.Join(data, "file"), "text")
	if err := s.Retain([]string{"pod2"}, nil); err != nil {
		t.Fatal(err)
	}
	wantFile(t, filepath.Join(data, "file"), "text")

	s = reopen(t, dir) // the next process has not yet found the pod that runs
	if err := s.Retain([]string{"pod2"}, []string{v.Source.ID}); err != nil {
		t.Fatal(err)
	}
	wantFile(t, filepath.Join(data, "file"), "text")
	if _, ok := s.Attached("pod2", v); !ok {
		t.Error("it is mounted no more")
	}
	if err := s.Retain([]string{"pod3"}, nil); err != nil {
		t.Fatal(err)
	}
	if _, ok := s.Attached("pod2", v); ok {
		t.Error("it is still mounted")
	}
}

// Data that was there does not begin again as an empty volume, because a disk is not mounted.
func TestLostDataIsNoNewVolume(t *testing.T) {
	admins := t.TempDir()
	for _, c := range []struct {
		name   string
		before func(s *Storage, v *object.PodVolume) // makes the node know of data that is not there
	}{
		{"this node has had it", func(s *Storage, v *object.PodVolume) {
			if err := os.Remove(s.mustAttach(t, "pod1", v)); err != nil {
				t.Fatal(err)
			}
		}},
		{"another node has had it", func(_ *Storage, v *object.PodVolume) { v.InUse = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, _ := open(t)
			v := volume("db", at(admins))
			c.before(s, v)
			_, err := s.Attach(t.Context(), "pod1", v)
			if err == nil || !strings.Contains(err.Error(), "is missing") || names(t, admins) != "" {
				t.Fatalf("%v; there is %s", err, names(t, admins))
			}
			if err := os.Mkdir(filepath.Join(admins, v.Source.ID), 0o700); err != nil { // the disk is mounted
				t.Fatal(err)
			}
			write(t, filepath.Join(admins, v.Source.ID, "rows"), "1")
			if err := os.RemoveAll(s.mustAttach(t, "pod1", v)); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestWrongSources(t *testing.T) {
	s, dir := open(t)
	for _, c := range []struct {
		change func(*object.PodVolume)
		want   string
	}{
		{func(v *object.PodVolume) { v.Source.ID = "" }, "ID"},
		{func(v *object.PodVolume) { v.Source.ID = "../../etc" }, "ID"},
		{func(v *object.PodVolume) { v.Source.Path = "relative" }, "directory of a volume"},
		{at(filepath.Join(dir, "missing")), "does not exist on this node"},
		{func(v *object.PodVolume) { v.Source.Imported, v.Source.Path = true, "/" }, "directory of a volume"},
		{func(v *object.PodVolume) { v.Source.Imported, v.Source.Path = true, filepath.Join(dir, "gone") }, "is missing"},
	} {
		if _, err := s.Attach(t.Context(), "pod1", volume("x", c.change)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}

// An imported directory is used where it is, and never deleted.
func TestImportedDirectory(t *testing.T) {
	s, dir := open(t)
	v := volume("db", func(v *object.PodVolume) { v.Source.Imported, v.Source.Path = true, filepath.Join(dir, "srv", "db") })
	if err := os.MkdirAll(v.Source.Path, 0o750); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(v.Source.Path, "rows"), "old")
	if data := s.mustAttach(t, "pod1", v); data != v.Source.Path {
		t.Fatal(data)
	}
	inode := func() uint64 { is, _ := os.Stat(v.Source.Path); return changedInode(is) }
	first := inode()
	do := func(what, snapshot string) {
		t.Helper()
		if err := s.Do(t.Context(), &v.Source, &object.VolumeTask{ID: what, Do: what, Snapshot: snapshot}); err != nil {
			t.Fatal(err)
		}
	}
	do(object.VolumeSnapshot, "one")
	write(t, filepath.Join(v.Source.Path, "rows"), "new")
	do(object.VolumeRestore, "one")
	wantFile(t, filepath.Join(v.Source.Path, "rows"), "old")
	if inode() != first {
		t.Error("the directory is another one")
	}
	do(object.VolumePurge, "")
	wantFile(t, filepath.Join(v.Source.Path, "rows"), "old")
	if have := names(t, filepath.Join(dir, "srv")); have != "db" {
		t.Errorf("there is %s", have)
	}
}

// hanging is network storage whose server can be away.
type hanging struct {
	directories
	up chan struct{} // nil: it answers
}

func (h *hanging) wait() {
	if h.up != nil {
		<-h.up
	}
}

func (h *hanging) attach(ctx context.Context, v *object.VolumeSource, size object.Bytes, create bool) (place, error) {
	h.wait()
	return h.directories.attach(ctx, v, size, create)
}

func (h *hanging) measure(ctx context.Context, v *object.VolumeSource, step stepFunc) (usage, error) {
	h.wait()
	return h.directories.measure(ctx, v, step)
}

func (h *hanging) detach(*object.VolumeSource) error { h.wait(); return nil }

// A server that is away blocks neither the start of other pods nor the end of its own.
func TestServerThatIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := open(t)
		s.patience = 100 * time.Millisecond
		h := &hanging{directories: directories{s.own}}
		s.driver = func(*object.VolumeSource) driver { return h }
		v := volume("files", func(v *object.PodVolume) { v.Source.Remote, v.Source.Path = true, dir })
		write(t, filepath.Join(s.mustAttach(t, "pod1", v), "file"), "text")

		h.up = make(chan struct{})
		soon := func(what string, most time.Duration, f func()) {
			t.Helper()
			if begun := time.Now(); true {
				f()
				if took := time.Since(begun); took > most {
					t.Errorf("%s took %s", what, took)
				}
			}
		}
		away := func(err error) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), "has not answered since") {
				t.Errorf("%v", err)
			}
		}
		soon("attaching", 5*time.Second, func() {
			_, err := s.Attach(t.Context(), "pod2", v)
			away(err)
		})
		soon("measuring", 50*time.Millisecond, func() { // it is known by now
			_, err := s.Measure(t.Context(), &v.Source)
			away(err)
		})
		soon("finding it after a restart", 50*time.Millisecond, func() {
			if _, ok := s.Attached("pod1", v); !ok {
				t.Error("a pod that runs would be started again")
			}
		})
		soon("releasing", 5*time.Second, func() {
			if err := errors.Join(s.Release("pod1"), s.Release("pod2")); err != nil {
				t.Error(err)
			}
		})
		soon("other storage", time.Second, func() {
			if err := s.notAnswering(""); err != nil {
				t.Error(err)
			}
		})

		close(h.up)
		synctest.Wait()
		if s.notAnswering(dir) != nil {
			t.Fatal("the server is back, and still counts as away")
		}
		wantFile(t, filepath.Join(s.mustAttach(t, "pod3", v), "file"), "text")
	})
}

// Long work on network storage goes on as long as it comes along.
func TestSlowStorageIsNotAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := open(t)
		s.patience = 200 * time.Millisecond
		v := &object.VolumeSource{ID: "x", Remote: true, Path: "/mnt/slow"}
		n, err := runApart(t.Context(), s, v, func(_ context.Context, step stepFunc) (int, error) {
			for i := range 20 {
				time.Sleep(25 * time.Millisecond)
				if err := step(); err != nil {
					return i, err
				}
			}
			return 20, nil
		})
		if n != 20 || err != nil {
			t.Errorf("%d steps, %v", n, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := runApart(ctx, s, v, func(_ context.Context, step stepFunc) (int, error) { return 0, step() }); !errors.Is(err, context.Canceled) {
			t.Errorf("it does not end with its context: %v", err)
		}
	})
}

// Each file costs a round trip on network storage, so a large directory takes longer than the limit for one step.
func TestLargeDirectoryIsNotAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := open(t)
		v := &object.VolumeSource{ID: "x", Remote: true, Path: t.TempDir()}
		for _, name := range []string{"a", "b", "c", "d"} {
			write(t, filepath.Join(v.Path, name), "text")
		}
		top, err := openTop(v.Path)
		if err != nil {
			t.Fatal(err)
		}
		defer top.Close()
		files, err := runApart(t.Context(), s, v, func(_ context.Context, step stepFunc) (files int, err error) {
			err = eachEntry(top, step, func(string, *unix.Stat_t) error {
				time.Sleep(s.patience / 2)
				files++
				return nil
			})
			return files, err
		})
		if files != 4 || err != nil {
			t.Errorf("got %d files and the error %v, want 4 files", files, err)
		}
	})
}

func TestRoom(t *testing.T) {
	s, dir := open(t)
	class := func(name string, spec object.VolumeClassSpec) *object.VolumeClass {
		return &object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: name}, Spec: spec}
	}
	classes := []*object.VolumeClass{
		class("fast", object.VolumeClassSpec{Directory: &object.DirectoryStorage{Path: dir}}),
		class("absent", object.VolumeClassSpec{Directory: &object.DirectoryStorage{Path: dir + "/none"}}),
		class("nas", object.VolumeClassSpec{NFS: &object.NFSStorage{Server: "127.0.0.1", Path: "/export"}}),
	}
	t.Setenv("PATH", "/nowhere")
	room, trouble := s.Room(classes)
	if room[object.DefaultClass] < mib || room["fast"] < mib || len(room) != 2 {
		t.Errorf("room %v", room)
	}
	if !strings.Contains(trouble["absent"], "does not exist on this node") || !strings.Contains(trouble["nas"], "install nfs-common") || len(trouble) != 2 {
		t.Errorf("trouble %v", trouble)
	}
	// What volumes hold counts as room for volumes.
	v := volume("db", at(dir))
	write(t, filepath.Join(s.mustAttach(t, "pod1", v), "rows"), strings.Repeat("x", 64*mib))
	unmeasured, _ := s.Room(classes) // after the slow write, because others fill this disk meanwhile
	if _, err := s.Measure(t.Context(), &v.Source); err != nil {
		t.Fatal(err)
	}
	later, _ := s.Room(classes)
	if more := later["fast"] - unmeasured["fast"]; more < 16*mib {
		t.Errorf("a volume that holds 64Mi adds %s to the room for volumes", more.Human())
	}
}
