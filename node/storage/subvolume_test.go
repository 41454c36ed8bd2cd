package storage

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// onBtrfs returns a directory in a btrfs of the test's own.
func onBtrfs(t *testing.T) string {
	t.Helper()
	asRoot(t)
	if _, err := exec.LookPath("mkfs.btrfs"); err != nil {
		t.Skip("without btrfs-progs there is no btrfs to test with")
	}
	dir := t.TempDir()
	file, mount := filepath.Join(dir, "disk"), filepath.Join(dir, "mount")
	for _, argv := range [][]string{{"truncate", "--size", "256M", file}, {"mkfs.btrfs", "--quiet", file}, {"mkdir", mount}} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", argv, err, out)
		}
	}
	loop, err := loopOf(file) // mount -o loop would not create a missing device node
	if err != nil {
		t.Fatal(err)
	}
	defer loop.Close()
	if out, err := exec.Command("mount", "-t", "btrfs", loop.Name(), mount).CombinedOutput(); err != nil {
		if strings.Contains(string(out), "unknown filesystem") {
			t.Skip("this kernel has no btrfs")
		}
		t.Fatalf("mount: %v\n%s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", mount).CombinedOutput(); err != nil {
			t.Errorf("umount: %v\n%s", err, out)
		}
	})
	return mount
}

// On btrfs a snapshot is of one instant, though the data is written meanwhile.
//
//tier:long
func TestSnapshotWhileWritten(t *testing.T) {
	class := onBtrfs(t)
	s, _ := open(t)
	v := volume("a", at(class))
	dir := s.mustAttach(t, "p", v)
	if data, err := s.Measure(t.Context(), &v.Source); err != nil || !data.Live {
		t.Fatalf("%+v, %v", data, err)
	}
	write(t, filepath.Join(dir, "odd"), "x")
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() { // a file is only there while the one before it is
		defer close(stopped)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			next := filepath.Join(dir, []string{"even", "odd"}[i%2])
			if err := os.WriteFile(next, []byte(strings.Repeat("x", 100)), 0o600); err != nil {
				t.Error(err)
				return
			}
			if err := os.Remove(filepath.Join(dir, []string{"odd", "even"}[i%2])); err != nil {
				t.Error(err)
				return
			}
		}
	}()
	for _, name := range []string{"one", "two", "three"} {
		task := object.VolumeTask{ID: name, Do: object.VolumeSnapshot, Snapshot: name, Asked: time.Now(), Live: true}
		if err := s.Do(t.Context(), &v.Source, &task); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	<-stopped
	for _, name := range []string{"one", "two", "three"} {
		if got := names(t, filepath.Join(class, v.Source.ID+".snapshots", name)); got == "" {
			t.Errorf("%s has neither file, which was never so", name)
		}
	}
	write(t, filepath.Join(dir, "later"), "x")
	if err := s.Do(t.Context(), &v.Source, &object.VolumeTask{ID: "back", Do: object.VolumeRestore, Snapshot: "one", Asked: time.Now()}); err != nil {
		t.Fatal(err)
	}
	if got := names(t, dir); strings.Contains(got, "later") || !copiesAtOnce(dir) {
		t.Errorf("restored: %q, a subvolume: %t", got, copiesAtOnce(dir))
	}
	for _, do := range []string{object.VolumeForget, object.VolumePurge} {
		if err := s.Do(t.Context(), &v.Source, &object.VolumeTask{ID: do, Do: do, Snapshot: "two", Asked: time.Now()}); err != nil {
			t.Fatal(err)
		}
	}
	if got := names(t, class); got != "" {
		t.Errorf("purged, and %q is left", got)
	}
}

// Elsewhere a copy takes time, and is refused while the data may change.
func TestNoSnapshotWhileWritten(t *testing.T) {
	s, _ := open(t)
	v := volume("a")
	if s.mustAttach(t, "p", v); copiesAtOnce(t.TempDir()) {
		t.Skip("the directory for tests is a subvolume")
	}
	err := s.Do(t.Context(), &v.Source, &object.VolumeTask{ID: "1", Do: object.VolumeSnapshot, Snapshot: "one", Asked: time.Now(), Live: true})
	if err == nil || !strings.Contains(err.Error(), "while it is being written to") {
		t.Errorf("%v", err)
	}
}
