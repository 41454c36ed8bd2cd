package storage

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/mounts"
)

const mib = 1 << 20

// open returns a storage in a directory of the test, which is given back without mounts.
func open(t *testing.T) (s *Storage, dir string) {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return reopen(t, dir), dir
}

// reopen returns a storage as the next process has it.
func reopen(t *testing.T, dir string) *Storage {
	t.Helper()
	s, err := Open(filepath.Join(dir, "data"), filepath.Join(dir, "run", "volumes"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if left, err := mounts.Within(dir); err != nil || len(left) > 0 {
			t.Errorf("something is still mounted below %s: %q, %v", dir, left, err)
		}
	})
	return s
}

// asRoot skips a test that mounts where that is not possible.
func asRoot(t *testing.T) {
	t.Helper()
	if testing.Short() || !machine.Privileged() {
		t.Skip("only root can mount")
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("e2fsprogs is not installed")
	}
	if f, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0); err != nil {
		t.Skipf("this machine has no loop devices: %v", err)
	} else {
		f.Close()
	}
}

func volume(id string, change ...func(*object.PodVolume)) *object.PodVolume {
	v := &object.PodVolume{Name: "data", Volume: id, Source: object.VolumeSource{ID: "default." + id + ".0123"}}
	for _, f := range change {
		f(v)
	}
	return v
}

func enforced(size object.Bytes) func(*object.PodVolume) {
	return func(v *object.PodVolume) { v.Source.Enforced, v.Size = true, size }
}

func at(path string) func(*object.PodVolume) {
	return func(v *object.PodVolume) { v.Source.Path = path }
}

func (s *Storage) mustAttach(t *testing.T, pod string, v *object.PodVolume) string {
	t.Helper()
	dir, err := s.Attach(t.Context(), pod, v)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func wantFile(t *testing.T, path, text string) {
	t.Helper()
	if b, err := os.ReadFile(path); err != nil || string(b) != text {
		t.Errorf("%s: %q, %v; want %q", path, b, err, text)
	}
}

func names(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return strings.Join(out, " ")
}

// fill writes until nothing more fits.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := mib; size >= 4096; {
		if _, err := f.Write(make([]byte, size)); errors.Is(err, unix.ENOSPC) {
			size /= 2
		} else if err != nil {
			t.Fatal(err)
		}
	}
}
