package storage

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// moving is a volume between the storages of two nodes.
type moving struct {
	*testing.T
	from, to       *Storage
	fromDir, toDir string
	old, next      *object.PodVolume
	data           string // the directory of the pod "p" on the source

	sent  atomic.Int64
	limit int64 // the connection breaks when so many bytes were sent; 0: never
}

func newMoving(t *testing.T, from, to func(*object.PodVolume)) *moving {
	asRoot(t)
	if _, err := exec.LookPath("rsync"); err != nil {
		t.Skip("rsync is not installed")
	}
	m := &moving{T: t, old: volume("a", from), next: volume("a", to)}
	m.old.Source.ID, m.next.Source.ID = "default.a."+object.Digest(1), "default.a."+object.Digest(2)
	m.next.Source.Origin, m.next.Source.Epoch = m.old.Source.ID, 1
	m.from, m.fromDir = open(t)
	m.to, m.toDir = open(t)
	m.data = m.from.mustAttach(t, "p", m.old)
	return m
}

func plain(*object.PodVolume) {}

// round runs one round of a phase.
func (m *moving) round(phase object.MovePhase) error {
	x := &object.PersistentVolume{Spec: object.PersistentVolumeSpec{Size: m.next.Size, Source: m.old.Source,
		Move: &object.VolumeMove{Phase: phase, From: object.VolumeLocation{Node: "n1"}, To: object.VolumeLocation{Source: m.next.Source}}}}
	var senders sync.WaitGroup
	defer senders.Wait()
	m.sent.Store(0)
	return m.to.Receive(m.Context(), x, func(ctx context.Context) (io.ReadWriteCloser, error) {
		ours, theirs := net.Pipe()
		senders.Go(func() { _ = m.from.Send(ctx, x, theirs) }) // the target gets the error
		return &counted{ours, func(n int) {
			if sent := m.sent.Add(int64(n)); m.limit > 0 && sent > m.limit {
				ours.Close()
			}
		}}, nil
	}, func(object.Transfer) {})
}

func (m *moving) must(errs ...error) {
	m.Helper()
	for _, err := range errs {
		if err != nil {
			m.Fatal(err)
		}
	}
}

// finish stops the pod, completes the move, and compares the data that the next pod finds.
func (m *moving) finish() string {
	m.Helper()
	want := describeTree(m.T, m.data)
	m.must(m.from.Release("p"), m.round(object.MoveFinishing))
	dir := m.to.mustAttach(m.T, "q", m.next)
	if diff := cmp.Diff(want, describeTree(m.T, dir)); diff != "" {
		m.Errorf("the copy differs:\n%s", diff)
	}
	return dir
}

func (m *moving) path(name string) string { return filepath.Join(m.data, name) }

func (m *moving) writeRandom(name string, size int64) {
	f, err := os.Create(m.path(name))
	m.must(err)
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{}), size)
	m.must(err, f.Close())
}

// describeTree returns everything about the files in a directory that a move has to keep.
func describeTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	out, first := map[string]string{}, map[uint64]string{}
	err := filepath.Walk(dir, func(path string, is fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		name, s := strings.TrimPrefix(path, dir), is.Sys().(*syscall.Stat_t)
		if first[s.Ino] == "" {
			first[s.Ino] = name
		}
		link, _ := os.Readlink(path)
		out[name] = fmt.Sprint(is.Mode(), s.Uid, s.Gid, first[s.Ino], link)
		if is.Mode().IsRegular() {
			f, err := os.Open(path)
			if err != nil {
				return err
			}
			defer f.Close()
			sum := sha256.New()
			if _, err := io.Copy(sum, f); err != nil {
				return err
			}
			attributes, err := readAttributes(f)
			out[name] += fmt.Sprintf(" %x %v %v sparse=%t %v", sum.Sum(nil), is.ModTime(), attributes, s.Blocks*512 < s.Size/2, err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

//tier:long
func TestMoveKeepsEverything(t *testing.T) {
	for name, classes := range map[string]func(*testing.T) (from, to func(*object.PodVolume)){
		"directories":   func(*testing.T) (from, to func(*object.PodVolume)) { return plain, plain },
		"to enforced":   func(*testing.T) (from, to func(*object.PodVolume)) { return plain, enforced(16 * mib) },
		"from enforced": func(*testing.T) (from, to func(*object.PodVolume)) { return enforced(16 * mib), plain },
		"btrfs":         func(t *testing.T) (from, to func(*object.PodVolume)) { return at(onBtrfs(t)), at(onBtrfs(t)) },
		"network storage": func(t *testing.T) (from, to func(*object.PodVolume)) {
			dir := t.TempDir()
			shared := func(v *object.PodVolume) { v.Source.Path, v.Source.Remote = dir, true }
			return shared, shared
		},
		"odd path": func(t *testing.T) (from, to func(*object.PodVolume)) {
			dir := filepath.Join(t.TempDir(), "a %PATH% 'b'\n[c]: *")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			return at(dir), at(dir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := classes(t)
			m := newMoving(t, from, to)
			write(t, m.path("old"), "in the snapshot")
			m.must(m.from.Do(t.Context(), &m.old.Source, &object.VolumeTask{Do: object.VolumeSnapshot, Snapshot: "first"}))
			m.must(os.Remove(m.path("old")), os.Mkdir(m.path("dir"), 0o750))
			for _, name := range []string{"dir/file", "holes", "-odd\n\xff *", "program"} {
				write(t, m.path(name), name)
			}
			m.must(os.Truncate(m.path("holes"), 8*mib), os.Link(m.path("dir/file"), m.path("link")), os.Symlink("/etc", m.path("outside")),
				unix.Mkfifo(m.path("pipe"), 0o640), os.Chown(m.data, 999, 998), os.Chown(m.path("program"), 70000, 5), os.Chmod(m.path("program"), 0o755|fs.ModeSetuid),
				unix.Setxattr(m.path("holes"), "user.colour", []byte("red"), 0), unix.Setxattr(m.path("holes"), "user.rsync.%stat", []byte("100644 0,0 7:7"), 0))
			m.must(m.round(object.MoveCopying))
			write(t, m.path("late"), "after the first copy")
			before, err := m.from.Measure(t.Context(), &m.old.Source)
			m.must(err)
			dir := m.finish()
			if _, err := unix.Getxattr(filepath.Join(dir, "holes"), "user.rsync.%stat", nil); err != nil {
				t.Errorf("the attribute of rsync --fake-super: %v", err)
			}

			after, err := m.to.Measure(t.Context(), &m.next.Source)
			m.must(err)
			if len(after.Snapshots) != 1 || !after.Snapshots[0].Time.Equal(before.Snapshots[0].Time) || after.Live != before.Live {
				t.Errorf("the copy has %+v, and the data had %+v", after, before)
			}
			m.must(m.to.Do(t.Context(), &m.next.Source, &object.VolumeTask{Do: object.VolumeRestore, Snapshot: "first"}))
			wantFile(t, filepath.Join(dir, "old"), "in the snapshot")
		})
	}
}

// None of these changes shows in the size or the modification time of a file.
func TestMoveFindsHiddenChanges(t *testing.T) {
	m := newMoving(t, plain, plain)
	m.must(os.Mkdir(m.path("a"), 0o700), os.Mkdir(m.path("b"), 0o700))
	then := time.Unix(1e9, 0)
	set := func(name, text string) {
		write(t, m.path(name), text)
		m.must(os.Chtimes(m.path(name), then, then))
	}
	set("a/f", "a")
	set("b/f", "b")
	set("same", "1")
	set("linked", "x")
	m.must(os.Link(m.path("linked"), m.path("split")))
	m.writeRandom("large", 4*mib)
	m.must(m.round(object.MoveCopying))
	m.from.rounds[m.old.Source.ID][1].began = time.Now().Add(timeSlack + 20*time.Millisecond) // as if the files were older than the round
	m.to.received[m.next.Source.ID].round = m.from.rounds[m.old.Source.ID][1].began.UnixNano()
	for began := time.Now(); ; {
		set("same", "2")
		if is, _ := os.Stat(m.path("same")); changed(is).After(began.Add(20 * time.Millisecond)) {
			break
		}
	}
	m.must(os.Remove(m.path("split")), unix.Renameat2(unix.AT_FDCWD, m.path("a"), unix.AT_FDCWD, m.path("b"), unix.RENAME_EXCHANGE))
	set("split", "x")
	large := filepath.Join(m.toDir, "data", m.next.Source.ID, "large")
	before, err := os.Stat(large)
	m.must(err)
	m.finish()
	if after, _ := os.Stat(large); !changed(after).Equal(changed(before)) {
		t.Error("the pause included a file that had not changed")
	}
}

func TestMoveSurvivesPowerCuts(t *testing.T) {
	for _, phase := range []object.MovePhase{object.MoveCopying, object.MoveFinishing} {
		for _, node := range []string{"source", "target"} {
			t.Run(string(phase)+" "+node, func(t *testing.T) {
				t.Parallel()
				m := newMoving(t, plain, plain)
				write(t, m.path("early"), "copied at first")
				m.must(m.round(object.MoveCopying))
				m.writeRandom("file", 2*mib)
				m.must(m.from.Release("p"))
				m.limit = mib
				if m.round(phase) == nil {
					t.Fatal("the round succeeded without its connection")
				}
				if m.limit = 0; node == "source" {
					m.from = reopen(t, m.fromDir)
				} else {
					m.to = reopen(t, m.toDir)
					early := filepath.Join(m.toDir, "data", m.next.Source.ID, "early")
					is, err := os.Stat(early)
					m.must(err, os.WriteFile(early, make([]byte, is.Size()), 0o600), os.Chtimes(early, is.ModTime(), is.ModTime())) // its content had not reached the disk
				}
				_, err := m.to.Attach(t.Context(), "early", m.next)
				wantError(t, err, "unfinished copy")
				if found := m.to.Found(nil); len(found) != 1 || !found[0].Partial {
					t.Errorf("the target has found %+v", found)
				}
				dir := m.finish()

				// The masters may ask for the last step again, after pods have written the copy.
				write(t, filepath.Join(dir, "early"), "newer")
				m.to = reopen(t, m.toDir)
				m.must(m.round(object.MoveFinishing))
				wantFile(t, filepath.Join(dir, "early"), "newer")
				if found := m.to.Found(nil); len(found) != 1 || found[0].Partial || found[0].Source != m.next.Source {
					t.Errorf("the target has found %+v", found)
				}
			})
		}
	}
}

func TestOldCopyIsNotServed(t *testing.T) {
	m := newMoving(t, plain, plain)
	write(t, m.path("file"), "old")
	wantError(t, m.round(object.MoveFinishing), "a pod still uses the volume")
	m.finish()
	s := reopen(t, m.fromDir)
	_, err := s.Attach(t.Context(), "p", m.old)
	wantError(t, err, "a move has taken its data to another place")
	wantError(t, err, handedDirectory)
	if _, ok := s.Attached("p", m.old); ok {
		t.Error("a pod of the checkpoint gets the old copy")
	}
	returned := *m.old
	returned.Source.Epoch = 2
	wantFile(t, filepath.Join(s.mustAttach(t, "r", &returned), "file"), "old")

	m.must(s.Do(t.Context(), &m.old.Source, &object.VolumeTask{Do: object.VolumePurge}))
	_, err = s.Attach(t.Context(), "p", m.old)
	wantError(t, err, "a move has taken its data to another place")
	if strings.Contains(err.Error(), handedDirectory) {
		t.Errorf("the deleted copy is offered: %v", err)
	}
}

func TestMoveToFullTarget(t *testing.T) {
	m := newMoving(t, plain, enforced(8*mib))
	m.writeRandom("file", 9*mib)
	want := describeTree(t, m.data)
	err := m.round(object.MoveCopying)
	if wantError(t, err, "No space left on device"); !object.IsCode(err, object.CodeInvalid) {
		t.Errorf("the round would be repeated after: %v", err)
	}
	if diff := cmp.Diff(want, describeTree(t, m.from.mustAttach(t, "p", m.old))); diff != "" {
		t.Errorf("the data has changed:\n%s", diff)
	}
	m.must(m.to.Do(t.Context(), &m.next.Source, &object.VolumeTask{Do: object.VolumePurge}))
	if left := names(t, filepath.Join(m.toDir, "data")) + "/" + names(t, filepath.Join(m.toDir, "data", partialDirectory)); left != partialDirectory+"/" {
		t.Errorf("the target still has %s", left)
	}
}

func TestMoveOfMissingData(t *testing.T) {
	m := newMoving(t, plain, plain)
	m.must(os.Remove(m.data))
	wantError(t, m.round(object.MoveCopying), "its data is missing")

	m.old.Source.ID = "default.unused." + object.Digest(3) // no pod has created this one
	m.must(m.round(object.MoveFinishing))
	if got := names(t, m.to.mustAttach(t, "q", m.next)); got != "" {
		t.Errorf("the copy has %s", got)
	}
}

//tier:long
func TestMoveNeedsConstantMemory(t *testing.T) {
	m := newMoving(t, plain, plain)
	m.writeRandom("file", 64*mib)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	m.must(m.round(object.MoveCopying))
	if runtime.ReadMemStats(&after); m.sent.Load() < 64*mib || after.TotalAlloc-before.TotalAlloc > 4*mib {
		t.Errorf("copying %d bytes has allocated %d", m.sent.Load(), after.TotalAlloc-before.TotalAlloc)
	}
	write(t, m.path("other"), "x")
	if m.must(m.round(object.MoveCopying)); m.sent.Load() > mib {
		t.Errorf("the second round has sent %d bytes", m.sent.Load())
	}
}

// The target chooses the arguments of the source's rsync, so these must not give it more than the volume.
func TestSourceServesOnlyTheVolume(t *testing.T) {
	m := newMoving(t, plain, plain)
	secret := filepath.Join(m.fromDir, "secret")
	write(t, secret, "of the node")
	write(t, m.path("file"), "x")
	m.must(os.Symlink(secret, m.path("absolute")), os.Symlink("../../secret", m.path("relative")))
	for _, option := range []string{"--copy-links", "--remove-source-files"} {
		ours, theirs := net.Pipe()
		var server sync.WaitGroup
		server.Go(func() { _ = serveDirectory(t.Context(), theirs, m.data, m.fromDir) })
		to := t.TempDir()
		_, err := pullDirectory(t.Context(), ours, to, option)
		if server.Wait(); err == nil || strings.Trim(names(t, to), "file") != "" {
			t.Errorf("with %s the target got %q and the error %v", option, names(t, to), err)
		}
	}
	wantFile(t, m.path("file"), "x")
}
