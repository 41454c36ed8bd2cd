package durable

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

const another = 65534

// A file keeps its owner, group and other names when another user writes it.
func TestWriteKeepsTheOwner(t *testing.T) {
	if testing.Short() || os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	dir := t.TempDir()
	file, name := filepath.Join(dir, "file"), filepath.Join(dir, "name")
	for _, names := range []bool{false, true} {
		if err := os.WriteFile(file, []byte("a long first content"), 0o640); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(file, another, 1); err != nil {
			t.Fatal(err)
		}
		if names {
			if err := os.Link(file, name); err != nil {
				t.Fatal(err)
			}
		}
		for _, content := range []string{"short", "as long as it takes to need more room", ""} {
			if err := Write(file, 0o600, text(content)); err != nil {
				t.Fatal(err)
			}
			if b, err := os.ReadFile(file); err != nil || string(b) != content {
				t.Errorf("%q, %v", b, err)
			}
			if b, err := os.ReadFile(name); names && (err != nil || string(b) != content) {
				t.Errorf("under its other name: %q, %v", b, err)
			}
		}
		info, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		if s := info.Sys().(*syscall.Stat_t); s.Uid != another || s.Gid != 1 || info.Mode().Perm() != 0o640 {
			t.Errorf("it belongs to %d:%d, %v", s.Uid, s.Gid, info.Mode())
		}
	}
	if err := Replace(file, nil); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Sys().(*syscall.Stat_t).Uid != another {
		t.Errorf("Replace: %v, %v", info, err)
	}
}

// A file of one's own in a directory that one cannot write to is written.
func TestWriteInAnotherUsersDirectory(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if os.Geteuid() == 0 {
		if err := os.Chown(file, another, another); err != nil {
			t.Fatal(err)
		}
	}
	for name, mode := range map[string]os.FileMode{filepath.Dir(dir): 0o755, dir: 0o555} {
		if err := os.Chmod(name, mode); err != nil {
			t.Fatal(err)
		}
	}
	defer os.Chmod(dir, 0o700)
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // for ever: the thread ends with this function
		if os.Geteuid() == 0 {
			_, _, _ = syscall.RawSyscall(syscall.SYS_SETFSUID, another, 0, 0)
		}
		done <- Write(file, 0o600, text("new content"))
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(file); err != nil || string(b) != "new content" {
		t.Errorf("%q, %v", b, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("there are %v, %v", left, err)
	}
}
