package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSeedFollowsItsSource(t *testing.T) {
	s := Seed{Volume: t.TempDir(), Subpath: "c", Directory: true, Access: Access{UID: os.Getuid(), GID: os.Getgid(), Mode: 0o644}}
	in := func(name string) string { return filepath.Join(s.Volume, name) }
	ok := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	write := func(name string) error { return os.WriteFile(in(name), []byte("written"), 0o644) }
	gives := func(want map[string]string) {
		t.Helper()
		ok(s.Apply(t.Context()))
		for name, content := range want {
			if got, err := os.ReadFile(in(name)); string(got) != content || (err != nil) != (content == "") {
				t.Errorf("%s has %q, want %q (%v)", name, got, content, err)
			}
		}
	}

	ok(os.Mkdir(in("c"), 0o755), write("c/imported"))
	s.Files = map[string]string{"c/a": "1", "c/d/b": "1", "c/deleted": "1", "c/dropped": "1", "c/imported": "1"}
	gives(map[string]string{"c/a": "1", "c/d/b": "1", "c/imported": "written"})

	ok(write("c/a"), write("c/d/b"), os.Remove(in("c/deleted")))
	gives(map[string]string{"c/a": "written", "c/deleted": ""})

	s.Files = map[string]string{"c/a": "2", "c/d/b": "1", "c/new": "2"}
	gives(map[string]string{"c/a": "2", "c/d/b": "written", "c/new": "2", "c/dropped": "", "c/imported": "written", s.workPath() + "/replaced/c/a/1": "written"})

	// An update stops after its first file, and is then reverted.
	stopped, stop := context.WithCancel(t.Context())
	stop()
	s.Files["c/a"] = "3"
	err := s.Apply(stopped)
	if got, _ := os.ReadFile(in("c/a")); err == nil || string(got) != "3" {
		t.Fatalf("the interrupted update has left %q (%v)", got, err)
	}
	s.Files["c/a"] = "2"
	gives(map[string]string{"c/a": "2"})

	s.Access.Mode = 0o660
	gives(map[string]string{"c/d/b": "written"})
	for name, want := range map[string]os.FileMode{"c": 0o770, "c/d": 0o770, "c/d/b": 0o660} {
		is, err := os.Stat(in(name))
		if ok(err); is.Mode().Perm() != want {
			t.Errorf("%s has the mode %s, want %s", name, is.Mode(), want)
		}
	}

	ok(os.RemoveAll(in("c/d")), os.Symlink(t.TempDir(), in("c/d")))
	s.Files["c/d/b"] = "2"
	if err := s.Apply(t.Context()); !errors.Is(err, ErrLeavesVolume) {
		t.Errorf("a link out of the volume: %v", err)
	}
}
