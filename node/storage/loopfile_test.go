package storage

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// A volume whose size is enforced is full when that is reached, and grows while it is written.
func TestFullVolumeGrows(t *testing.T) {
	asRoot(t)
	s, dir := open(t)
	v := volume("db", enforced(24*mib))
	data := s.mustAttach(t, "pod1", v)
	fill(t, filepath.Join(data, "rows"))
	is, err := s.Measure(t.Context(), &v.Source)
	if err != nil || is.Used != 24*mib {
		t.Errorf("a full volume of 24Mi: %+v, %v", is, err)
	}
	if mayResize(t) {
		open, err := os.OpenFile(filepath.Join(data, "rows"), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer open.Close()
		for range 2 {
			if err := s.Grow(t.Context(), &v.Source, 64*mib); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := open.Write(make([]byte, 16*mib)); err != nil {
			t.Errorf("it has grown, and takes no more: %v", err)
		}
		open.Close()
	} else if err := s.Grow(t.Context(), &v.Source, 64*mib); err == nil || !strings.Contains(err.Error(), "when its pod starts again") {
		t.Errorf("the kernel refuses, and the volume says %v", err)
	}
	if _, err := s.Attach(t.Context(), "pod1", v); err != nil { // the pod's binding knows the size of then
		t.Fatal(err)
	}

	// It grows while no pod has it, too.
	if is, err = s.Measure(t.Context(), &v.Source); err != nil {
		t.Fatal(err)
	}
	mounted := is.Used
	if err := s.Release("pod1"); err != nil {
		t.Fatal(err)
	}
	if is, err = s.Measure(t.Context(), &v.Source); err != nil || max(is.Used-mounted, mounted-is.Used) > 4*mib {
		t.Errorf("%s when it was mounted, %s now, %v", mounted.Human(), is.Used.Human(), err)
	}
	if err := s.Grow(t.Context(), &v.Source, 96*mib); err != nil {
		t.Fatal(err)
	}
	data = s.mustAttach(t, "pod2", v)
	has, err := readSuperblock(filepath.Join(dir, "data", v.Source.ID+".ext4"))
	if err != nil || has.size < 92*mib {
		t.Errorf("the file system has %d bytes, %v", has.size, err)
	}
	if is, err := os.Stat(filepath.Join(data, "rows")); err != nil || is.Size() < 16*mib {
		t.Errorf("%v, %v", is, err)
	}
}

// mayResize reports whether the kernel lets this process resize what is mounted.
func mayResize(t *testing.T) bool {
	t.Helper()
	h := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var c [2]unix.CapUserData
	if err := unix.Capget(&h, &c[0]); err != nil {
		t.Fatal(err)
	}
	return c[0].Effective&(1<<unix.CAP_SYS_RESOURCE) != 0
}

// A container may hold the mount of before: a second one is the same file system, not another one
// on the same file.
func TestHeldFileIsMountedOnce(t *testing.T) {
	asRoot(t)
	s, _ := open(t)
	v := volume("db", enforced(16*mib))
	held, err := os.Create(filepath.Join(s.mustAttach(t, "pod1", v), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if err := s.Release("pod1"); err != nil {
		t.Fatal(err)
	}
	data := s.mustAttach(t, "pod2", v)
	if _, err := held.WriteString("written through the first"); err != nil {
		t.Fatal(err)
	}
	wantFile(t, filepath.Join(data, "log"), "written through the first")
}

// Pods come and go while the size is changed: a file system that is being mounted must not be
// resized or repaired.
//
//tier:long
func TestGrowsBesidePods(t *testing.T) {
	asRoot(t)
	s, _ := open(t)
	v := volume("db", enforced(16*mib))
	write(t, filepath.Join(s.mustAttach(t, "pod", v), "rows"), "kept")
	if err := s.Release("pod"); err != nil {
		t.Fatal(err)
	}
	over := make(chan struct{})
	var growing sync.WaitGroup
	growing.Go(func() {
		for size := object.Bytes(17 * mib); ; size += mib {
			select {
			case <-over:
				return
			default:
			}
			if err := s.Grow(context.Background(), &v.Source, size); err != nil && !errors.Is(err, errMounted) {
				t.Errorf("growing to %s: %v", size.Human(), err)
			}
		}
	})
	for range 25 {
		wantFile(t, filepath.Join(s.mustAttach(t, "pod", v), "rows"), "kept")
		if err := s.Release("pod"); err != nil {
			t.Error(err)
		}
	}
	close(over)
	growing.Wait()
}

func TestFileOfAKilledMakerIsMadeAgain(t *testing.T) {
	asRoot(t)
	s, dir := open(t)
	v := volume("db", enforced(16*mib))
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "data", v.Source.ID+".ext4.new"), "half a file system")
	s.mustAttach(t, "pod1", v)
	if have := names(t, filepath.Join(dir, "data")); have != ".known "+v.Source.ID+".ext4" {
		t.Errorf("there is %s", have)
	}
}

func TestFileSystemMistakes(t *testing.T) {
	asRoot(t)
	s, dir := open(t)
	if _, err := s.Attach(t.Context(), "pod1", volume("small", enforced(mib))); err == nil || !strings.Contains(err.Error(), "too small") {
		t.Errorf("%v", err)
	}
	if _, err := s.Attach(t.Context(), "pod1", volume("huge", enforced(1<<50))); err == nil {
		t.Error("a volume larger than the disk")
	}
	broken := volume("broken", enforced(16*mib))
	write(t, filepath.Join(dir, "data", broken.Source.ID+".ext4"), strings.Repeat("x", 16*mib))
	if _, err := s.Attach(t.Context(), "pod1", broken); err == nil || !strings.Contains(err.Error(), "e2fsck") {
		t.Errorf("%v", err)
	}
	t.Setenv("PATH", "/nowhere")
	if _, err := s.Attach(t.Context(), "pod1", volume("tools", enforced(16*mib))); err == nil || !strings.Contains(err.Error(), "install e2fsprogs") {
		t.Errorf("%v", err)
	}
	class := &object.VolumeClass{Meta: object.Meta{Name: "exact"}, Spec: object.VolumeClassSpec{Directory: &object.DirectoryStorage{Path: dir}, Enforce: true}}
	if _, trouble := s.Room([]*object.VolumeClass{class}); !strings.Contains(trouble["exact"], "install e2fsprogs") {
		t.Errorf("%v", trouble)
	}
	if have := names(t, filepath.Join(dir, "data")); have != broken.Source.ID+".ext4" {
		t.Errorf("there is %s", have)
	}
}

// The /dev of a container gets no nodes for new loop devices, and a new container lacks those of the last one.
func TestLoopDeviceWithoutNode(t *testing.T) {
	asRoot(t)
	if os.Getenv("BERTH_TEST_MOUNTNS") == "" {
		child := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "BERTH_TEST_MOUNTNS=1")
		child.SysProcAttr = &unix.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "disk")
	must(os.WriteFile(file, make([]byte, mib), 0o600))
	var control unix.Stat_t
	must(unix.Stat("/dev/loop-control", &control))
	must(unix.Mount("tmpfs", "/dev", "tmpfs", 0, ""))
	must(unix.Mknod("/dev/loop-control", control.Mode, int(control.Rdev)))

	first, err := loopOf(file)
	must(err)
	defer first.Close()
	must(os.Remove(first.Name()))
	second, err := loopOf(file)
	must(err)
	defer second.Close()
	if first.Name() != second.Name() {
		t.Errorf("the file has two loop devices, %s and %s", first.Name(), second.Name())
	}
}

func TestSmallFilesUseUpTheInodes(t *testing.T) {
	asRoot(t)
	s, _ := open(t)
	v := volume("sessions", enforced(24*mib))
	data := s.mustAttach(t, "pod1", v)
	for i := range 100_000 {
		if os.WriteFile(filepath.Join(data, strconv.Itoa(i)), nil, 0o600) != nil {
			break
		}
	}
	if is, err := s.Measure(t.Context(), &v.Source); err != nil || is.InodePercent != 100 || is.Used > 12*mib {
		t.Errorf("a volume that takes no more files: %+v, %v", is, err)
	}
}
