package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// tree creates a directory with files, by relative path, and opens it.
func tree(t *testing.T, files map[string]string) *os.File {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, name), text)
	}
	f, err := OpenSubpath(dir, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func ownAccess() Access { return Access{UID: os.Getuid(), GID: os.Getgid(), Mode: 0o2750} }

func TestFillKeepsAttributes(t *testing.T) {
	asRoot(t)
	image, dir := tree(t, map[string]string{"sub/tool": "program"}), tree(t, nil)
	from := func(name string) string { return filepath.Join(image.Name(), name) }
	to := func(name string) string { return filepath.Join(dir.Name(), name) }
	if err := errors.Join(os.Chown(from("sub/tool"), 12, 34), unix.Chmod(from("sub/tool"), 0o4711), os.Link(from("sub/tool"), from("hard")),
		os.Symlink("/etc/passwd", from("soft")), unix.Setxattr(from("sub/tool"), "trusted.note", []byte("kept"), 0)); err != nil {
		t.Fatal(err)
	}
	want := Access{UID: 56, GID: 78, Mode: 0o2775}
	if err := Fill(t.Context(), dir, image, want); err != nil {
		t.Fatal(err)
	}
	if got, err := AccessOf(dir); got != want {
		t.Errorf("the directory has %+v, %v", got, err)
	}
	var s unix.Stat_t
	if err := unix.Stat(to("hard"), &s); err != nil || s.Uid != 12 || s.Gid != 34 || s.Mode&0o7777 != 0o4711 || s.Nlink != 2 {
		t.Errorf("the file has %+v, %v", s, err)
	}
	if target, err := os.Readlink(to("soft")); target != "/etc/passwd" {
		t.Errorf("the link leads to %q, %v", target, err)
	}
	note := make([]byte, 4)
	if _, err := unix.Getxattr(to("sub/tool"), "trusted.note", note); string(note) != "kept" {
		t.Errorf("the attribute is %q, %v", note, err)
	}
}

func TestFillAfterACrash(t *testing.T) {
	for name, c := range map[string]struct {
		left map[string]string
		want map[string]string
		top  string
	}{
		"locked":  {map[string]string{fillLock: ""}, map[string]string{"a": "image", "d/b": "image"}, "a d"},
		"copying": {map[string]string{fillLock: "", fillPartial + "/a": "ha", fillPartial + "/gone": ""}, map[string]string{"a": "image", "d/b": "image"}, "a d"},
		"moving":  {map[string]string{fillLock: "", "a": "first", fillComplete + "/d/b": "first"}, map[string]string{"a": "first", "d/b": "first"}, "a d"},
		"moved":   {map[string]string{fillLock: "", "a": "first"}, map[string]string{"a": "first"}, "a"},
		"written meanwhile": {
			map[string]string{fillLock: "", "a": "data", "d/c": "data", fillComplete + "/a": "first", fillComplete + "/d/b": "first"},
			map[string]string{"a": "data", "d/b": "first", "d/c": "data"}, "a d",
		},
		"restored": {map[string]string{"rows": "data"}, map[string]string{"rows": "data"}, "rows"},
	} {
		t.Run(name, func(t *testing.T) {
			image, dir := tree(t, map[string]string{"a": "image", "d/b": "image"}), tree(t, c.left)
			empty, err := IsEmpty(t.Context(), dir)
			if empty {
				err = Fill(t.Context(), dir, image, ownAccess())
			}
			if err != nil {
				t.Fatal(err)
			}
			for name, text := range c.want {
				wantFile(t, filepath.Join(dir.Name(), name), text)
			}
			if got := names(t, dir.Name()); got != c.top {
				t.Errorf("the volume has %s", got)
			}
		})
	}
}

// Each of several pods must find the complete files of one image when its own call returns.
func TestFillAtOnce(t *testing.T) {
	dir := tree(t, nil)
	var wg sync.WaitGroup
	for _, text := range []string{"1", "2", "3", "4"} {
		image := tree(t, map[string]string{"a": text, "d/b": text})
		wg.Go(func() {
			empty, err := IsEmpty(t.Context(), dir)
			if empty {
				err = Fill(t.Context(), dir, image, ownAccess())
			}
			a, _ := os.ReadFile(filepath.Join(dir.Name(), "a"))
			b, _ := os.ReadFile(filepath.Join(dir.Name(), "d/b"))
			if err != nil || len(a) == 0 || string(a) != string(b) {
				t.Errorf("pod %s finds %q and %q: %v", text, a, b, err)
			}
		})
	}
	wg.Wait()
	if got := names(t, dir.Name()); got != "a d" {
		t.Errorf("the volume has %s", got)
	}
}

func TestFailedFillLeavesTheVolumeEmpty(t *testing.T) {
	image, dir := tree(t, map[string]string{"a": "image"}), tree(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Fill(ctx, dir, image, ownAccess()); !errors.Is(err, context.Canceled) || names(t, dir.Name()) != "" {
		t.Errorf("%v; the volume has %s", err, names(t, dir.Name()))
	}
}

// Acting as another user, root may not give files away, as on an NFS export with root_squash.
func TestAccessWithoutTheRightToChown(t *testing.T) {
	asRoot(t)
	const nobody = 65534
	dir := tree(t, nil)
	if err := os.Chown(dir.Name(), nobody, nobody); err != nil {
		t.Fatal(err)
	}
	if err := actAs(nobody, nobody, func() error { return Access{UID: 12, GID: 34, Mode: 0o2770}.Apply(dir) }); err != nil {
		t.Fatal(err)
	}
	if got, err := AccessOf(dir); got != (Access{UID: nobody, GID: 34, Mode: 0o2777}) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestSubpathStaysInTheVolume(t *testing.T) {
	outside, volume := t.TempDir(), tree(t, map[string]string{"v2/file": "inside"}).Name()
	for link, target := range map[string]string{"current": "v2", "v2/up": "../v2", "absolute": outside, "relative": "../" + filepath.Base(outside), "v2/deep": "../..", "loop": "loop"} {
		if err := os.Symlink(target, filepath.Join(volume, link)); err != nil {
			t.Fatal(err)
		}
	}
	for subpath, want := range map[string]error{
		"current/up/file": nil, "current/new/er": nil, "absolute": ErrLeavesVolume, "absolute/new": ErrLeavesVolume, "relative/new": ErrLeavesVolume,
		"current/deep/new": ErrLeavesVolume, "..": ErrLeavesVolume, "loop": unix.ELOOP, "v2/file/new": unix.ENOTDIR,
	} {
		f, err := OpenSubpath(volume, subpath, &Creation{Parents: ownAccess(), Last: ownAccess()})
		if f.Close(); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", subpath, err, want)
		}
	}
	if got := names(t, filepath.Join(volume, "v2/new")) + "," + names(t, outside); got != "er," {
		t.Errorf("created inside, and outside: %s", got)
	}
}
