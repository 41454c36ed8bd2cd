package storage

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

func changedInode(is fs.FileInfo) uint64 { return is.Sys().(*syscall.Stat_t).Ino }

var asked = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const beforeRestore = "before-restore-20260301-120000.000"

func task(do, snapshot string) *object.VolumeTask {
	return &object.VolumeTask{ID: do + snapshot, Do: do, Snapshot: snapshot, Asked: asked}
}

func listSnapshots(t *testing.T, s *Storage, v *object.PodVolume) string {
	t.Helper()
	is, err := s.Measure(t.Context(), &v.Source)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, x := range is.Snapshots {
		if x.Size == 0 || time.Since(x.Time).Abs() > time.Minute {
			t.Errorf("%+v", x)
		}
		out = append(out, x.Name)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// Each task does the same when it is repeated: its report may have been lost.
func TestTasks(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*object.PodVolume)
	}{{"directory", func(*object.PodVolume) {}}, {"file", enforced(32 * mib)}} {
		t.Run(c.name, func(t *testing.T) {
			if c.name == "file" {
				asRoot(t)
			}
			s, _ := open(t)
			v := volume("db", c.change)
			rows := func() string { return filepath.Join(s.mustAttach(t, "pod1", v), "rows") }
			do := func(x *object.VolumeTask) {
				t.Helper()
				for range 2 {
					if err := s.Do(t.Context(), &v.Source, x); err != nil {
						t.Fatal(err)
					}
				}
			}
			write(t, rows(), "one")
			do(task(object.VolumeSnapshot, "first"))
			write(t, rows(), "two")
			wantFile(t, rows(), "two")
			if err := s.Release("pod1"); err != nil {
				t.Fatal(err)
			}
			do(task(object.VolumeRestore, "first"))
			wantFile(t, rows(), "one")
			if have := listSnapshots(t, s, v); have != beforeRestore+" first" {
				t.Errorf("snapshots: %s", have)
			}
			back := task(object.VolumeRestore, beforeRestore)
			back.Asked = asked.Add(time.Second)
			do(back)
			wantFile(t, rows(), "two")
			do(task(object.VolumeForget, "first"))
			do(task(object.VolumeForget, beforeRestore))
			if have := listSnapshots(t, s, v); have != "before-restore-20260301-120001.000" {
				t.Errorf("snapshots: %s", have)
			}
			for _, x := range []*object.VolumeTask{task(object.VolumeRestore, "first"), task(object.VolumeSnapshot, "../x"), task(object.VolumeSnapshot, "~x"), task("paint", "")} {
				if err := s.Do(t.Context(), &v.Source, x); err == nil {
					t.Errorf("%+v was carried out", x)
				}
			}
			wantFile(t, rows(), "two")
		})
	}
}

// A process that is killed at any step of a restore loses nothing, whether the task is repeated
// or a pod comes first.
func TestKilledRestore(t *testing.T) {
	killed := errors.New("killed")
	for _, pod := range []bool{false, true} {
		for kill := 0; ; kill++ {
			s, dir := open(t)
			v := volume("db")
			p := s.driver(&v.Source).(directories).place(&v.Source)
			write(t, filepath.Join(s.mustAttach(t, "pod1", v), "rows"), "one")
			if err := s.Do(t.Context(), &v.Source, task(object.VolumeSnapshot, "first")); err != nil {
				t.Fatal(err)
			}
			write(t, filepath.Join(p.data, "rows"), "two")

			// The steps of restore, as far as they came.
			steps := []func() error{
				func() error {
					return copyTree(filepath.Join(p.snapshots, "first"), filepath.Join(p.snapshots, "~~restored"), s.none)
				},
				func() error {
					return os.Rename(filepath.Join(p.snapshots, "~~restored"), filepath.Join(p.snapshots, ready))
				},
				func() error { return os.Rename(p.data, filepath.Join(p.snapshots, beforeRestore)) },
				func() error { return os.Rename(filepath.Join(p.snapshots, ready), p.data) },
				func() error { return killed },
			}
			for _, f := range steps[:kill] {
				if err := f(); errors.Is(err, killed) {
					kill = -1
				} else if err != nil {
					t.Fatal(err)
				}
			}
			if kill < 0 {
				break
			}
			s = reopen(t, dir)
			if pod {
				b, err := os.ReadFile(filepath.Join(s.mustAttach(t, "pod1", v), "rows"))
				if err != nil || string(b) != "one" && string(b) != "two" {
					t.Errorf("killed after %d steps: a pod finds %q, %v", kill, b, err)
				}
			}
			if err := s.Do(t.Context(), &v.Source, task(object.VolumeRestore, "first")); err != nil {
				t.Fatal(err)
			}
			wantFile(t, filepath.Join(p.data, "rows"), "one")
			wantFile(t, filepath.Join(p.snapshots, beforeRestore, "rows"), "two")
			if have := names(t, p.snapshots); have != beforeRestore+" first" {
				t.Errorf("killed after %d steps: there is %s", kill, have)
			}
		}
	}
}

func (s *Storage) none() error { return nil }

// A snapshot has everything that a database or a web server may have noted at its files.
func TestSnapshotIsAlike(t *testing.T) {
	asRoot(t)
	s, _ := open(t)
	v := volume("db")
	data := s.mustAttach(t, "pod1", v)
	in := func(name string) string { return filepath.Join(data, name) }
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	old := time.Date(2020, 1, 2, 3, 4, 5, 600, time.UTC)
	must(os.Mkdir(in("sub"), 0o700), os.WriteFile(in("sub/file"), []byte("text"), 0o600), os.Link(in("sub/file"), in("hard")), os.Symlink("/etc/passwd", in("soft")))
	must(os.Chown(in("sub/file"), 999, 998), os.Chmod(in("sub/file"), 0o640|fs.ModeSetgid), os.Lchown(in("soft"), 999, 998), unix.Mkfifo(in("pipe"), 0o620))
	must(unix.Setxattr(in("sub/file"), "user.note", []byte("kept"), 0), unix.Setxattr(in("sub"), "user.note", []byte("too"), 0))
	sparse, err := os.Create(in("sparse"))
	must(err, sparse.Truncate(32*mib))
	_, err = sparse.WriteAt([]byte("end"), 32*mib-3)
	must(err, sparse.Close())
	l, err := net.Listen("unix", in("socket"))
	must(err)
	defer l.Close()
	must(os.Chtimes(in("sub/file"), old, old), os.Chtimes(in("sub"), old, old), os.Chown(data, 70, 70), os.Chmod(data, 0o750))

	must(s.Do(t.Context(), &v.Source, task(object.VolumeSnapshot, "first")))
	var archive bytes.Buffer
	must(s.ReadArchive(t.Context(), &v.Source, "first", &archive), s.WriteArchive(t.Context(), &v.Source, "second", &archive))
	stat := func(path string) (s unix.Stat_t) { must(unix.Lstat(path, &s)); return s }
	for _, snapshot := range []string{"first", "second"} {
		at := func(name string) string { return filepath.Join(data+".snapshots", snapshot, name) }
		for _, name := range []string{".", "sub", "sub/file", "hard", "soft", "pipe", "sparse"} {
			a, b := stat(in(name)), stat(at(name))
			if a.Mode != b.Mode || a.Uid != b.Uid || a.Gid != b.Gid || a.Nlink != b.Nlink || a.Mode&unix.S_IFMT == unix.S_IFREG && a.Size != b.Size {
				t.Errorf("%s of %s: %+v, was %+v", name, snapshot, b, a)
			}
			if a.Mtim != b.Mtim {
				t.Errorf("time of %s of %s: %v, was %v", name, snapshot, b.Mtim, a.Mtim)
			}
		}
		for name, want := range map[string]string{"sub/file": "kept", "sub": "too"} {
			b := make([]byte, 16)
			if n, err := unix.Getxattr(at(name), "user.note", b); err != nil || string(b[:n]) != want {
				t.Errorf("attribute of %s of %s: %q, %v", name, snapshot, b[:max(n, 0)], err)
			}
		}
		if target, err := os.Readlink(at("soft")); target != "/etc/passwd" {
			t.Errorf("%s, %v", target, err)
		}
		if changed := stat(at("hard")).Ino != stat(at("sub/file")).Ino; changed {
			t.Error("the hard link is a second file")
		}
		if _, err := os.Lstat(at("socket")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a socket was copied: %v", err)
		}
	}
	if is := stat(filepath.Join(data+".snapshots", "first", "sparse")); is.Blocks*512 > mib {
		t.Errorf("the copy of a file with a hole takes up %d bytes", is.Blocks*512)
	}
}

// An archive that leads out of its volume is refused whole.
func TestArchivesThatLeadOut(t *testing.T) {
	file := func(name string) tar.Header {
		return tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o600, Size: 4}
	}
	link := func(kind byte, name, to string) tar.Header {
		return tar.Header{Typeflag: kind, Name: name, Linkname: to, Mode: 0o777}
	}
	for _, c := range []struct {
		name string
		list []tar.Header
		ok   bool
	}{
		{"plain", []tar.Header{file("a/b"), file("./c"), link(tar.TypeSymlink, "d", "/etc"), link(tar.TypeLink, "e", "a/b")}, true},
		{"up", []tar.Header{file("good"), file("../outside")}, false},
		{"up inside", []tar.Header{file("a/../../outside")}, false},
		{"absolute", []tar.Header{file("/outside")}, false},
		{"through a link", []tar.Header{link(tar.TypeSymlink, "a", ".."), file("a/outside")}, false},
		{"over a link", []tar.Header{link(tar.TypeSymlink, "a", "../outside"), file("a")}, false},
		{"hard link", []tar.Header{link(tar.TypeLink, "a", "../../outside")}, false},
		{"hard link through a link", []tar.Header{link(tar.TypeSymlink, "a", ".."), link(tar.TypeLink, "b", "a/outside")}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, dir := open(t)
			v := volume("db")
			data := s.mustAttach(t, "pod1", v)
			var b bytes.Buffer
			w := tar.NewWriter(&b)
			for _, h := range c.list {
				h.Uid, h.Gid = os.Getuid(), os.Getgid()
				if err := w.WriteHeader(&h); err != nil {
					t.Fatal(err)
				}
				if h.Size > 0 {
					io.WriteString(w, "text")
				}
			}
			w.Close()
			err := s.WriteArchive(t.Context(), &v.Source, "in", &b)
			if (err == nil) != c.ok {
				t.Errorf("%v", err)
			}
			if have := listSnapshots(t, s, v); (have == "in") != c.ok {
				t.Errorf("snapshots: %q", have)
			}
			if have := names(t, data+".snapshots"); !c.ok && have != "" {
				t.Errorf("left: %s", have)
			}
			if have := names(t, filepath.Join(dir, "data")); strings.Contains(have, "outside") {
				t.Errorf("there is %s", have)
			}
			if err := s.WriteArchive(t.Context(), &v.Source, "in", strings.NewReader("")); c.ok && err == nil {
				t.Error("a snapshot was replaced")
			}
		})
	}
	s, _ := open(t)
	v := volume("db")
	s.mustAttach(t, "pod1", v)
	if err := s.ReadArchive(t.Context(), &v.Source, "none", io.Discard); !object.IsCode(err, object.CodeNotFound) {
		t.Errorf("%v", err)
	}
	if err := s.WriteArchive(t.Context(), &v.Source, "x", strings.NewReader(strings.Repeat("x", 2048))); !object.IsCode(err, object.CodeInvalid) {
		t.Errorf("%v", err)
	}
}

// A snapshot for which there is no room says so, and gives back what it has taken.
func TestSnapshotOnAFullDisk(t *testing.T) {
	asRoot(t)
	s, dir := open(t)
	disk := volume("disk", enforced(32*mib))
	small := s.mustAttach(t, "test", disk)
	v := volume("db", at(small))
	write(t, filepath.Join(s.mustAttach(t, "pod1", v), "rows"), strings.Repeat("x", 14*mib))
	err := s.Do(t.Context(), &v.Source, task(object.VolumeSnapshot, "first"))
	if err == nil || !strings.Contains(err.Error(), "there is no room: it needs 14Mi") {
		t.Errorf("%v", err)
	}
	if have := listSnapshots(t, s, v); have != "" {
		t.Errorf("snapshots: %s", have)
	}
	write(t, filepath.Join(small, v.Source.ID, "more"), strings.Repeat("x", 4*mib))
	_ = dir
}

// Data that cannot be renamed is as it was after a restore that has failed: pods start again on it.
func TestFailedRestoreOfAnImportedDirectory(t *testing.T) {
	top := t.TempDir()
	p := place{data: filepath.Join(top, "data"), snapshots: filepath.Join(top, "snapshots"), fixed: true}
	for _, dir := range []string{p.data, filepath.Join(p.snapshots, "old")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	write(t, filepath.Join(p.data, "base"), "now")
	write(t, filepath.Join(p.snapshots, "old", "base"), "then")
	write(t, filepath.Join(p.snapshots, "old", "log"), strings.Repeat("then", 1000))
	full, failed := errors.New("no space left"), false
	step := func() error {
		if is, err := os.ReadFile(filepath.Join(p.data, "base")); err == nil && string(is) == "then" && !failed {
			failed = true
			return full
		}
		return nil
	}
	s, _ := open(t)
	if err := s.restore(&volume("db").Source, p, task(object.VolumeRestore, "old"), step); !errors.Is(err, full) {
		t.Fatalf("%v", err)
	}
	if got := names(t, p.data); got != "base" {
		t.Errorf("there is %s", got)
	}
	wantFile(t, filepath.Join(p.data, "base"), "now")
}
