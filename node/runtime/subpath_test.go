package runtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

func TestDirectoriesOfVolumes(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	r := open(t, c)
	t.Cleanup(func() { r.Close() }) // after the pod is removed
	p, n := runtimetest.NewWorld(t, r).For(t), 0
	spec := func(mounts []container.Mount, args ...string) container.Spec {
		n++
		s := p.Spec("c"+strconv.Itoa(n), args...)
		s.User, s.Mounts = "alice", mounts
		return s
	}
	run := func(want string, mounts []container.Mount, args ...string) {
		t.Helper()
		if code, log := p.Run(spec(mounts, args...)); code != 0 || strings.Join(log, "\n") != want {
			t.Errorf("%v: exit code %d, %q; want %q", args, code, log, want)
		}
	}
	refused := func(want string, mounts ...container.Mount) {
		t.Helper()
		if _, err := r.StartContainer(t.Context(), spec(mounts, "exit", "0")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	has := func(path, want string) {
		t.Helper()
		var s unix.Stat_t
		err := unix.Stat(path, &s)
		if got := fmt.Sprintf("%d:%d %04o", s.Uid, s.Gid, s.Mode&0o7777); got != want {
			t.Errorf("%s has %s, want %s (%v)", path, got, want, err)
		}
	}
	volume := func() string {
		dir := t.TempDir()
		if err := os.Chmod(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		return dir
	}

	// The group of a volume, where the image has a directory of root. A reader does not take it away.
	dir, group := volume(), container.IDs{GID: 3456, HasGID: true}
	own := []container.Mount{{Source: dir, Target: "/data", Own: true, Owner: group, Mode: 0o2775}}
	run("", own, "exit", "0")
	run("", []container.Mount{{Source: dir, Target: "/other", Own: true, ReadOnly: true}}, "exit", "0")
	has(dir, "0:3456 2775")
	run("", own, "write", "/data/first", "x")
	has(dir+"/first", "1234:3456 0644")

	// One volume three times: a filled directory that is read-only, a new one below it, and the first again.
	dir = volume()
	parts := []container.Mount{
		{Source: dir, Target: "/data/new", Own: true, Subpath: "b", Directory: true},
		{Source: dir, Target: "/data", Own: true, Subpath: "a/seed", Directory: true, FromImage: true, ReadOnly: true},
		{Source: dir, Target: "/one", Subpath: "a/seed/file"},
	}
	run("of the image", parts, "read", "/one")
	run("", parts, "write", "/data/new/x", "written")
	has(dir, "1234:2345 0755")
	has(dir+"/a/seed", "0:0 0755")
	has(dir+"/b/x", "1234:2345 0644")
	if err := os.Rename(dir+"/a/seed/file", dir+"/a/seed/renamed"); err != nil {
		t.Fatal(err)
	}
	refused(`cannot mount "a/seed/file" of the volume at /one`, parts...) // it is not filled a second time

	// A file and a directory below a read-only directory.
	conf, host := t.TempDir(), t.TempDir()
	if err := os.Chmod(conf, 0o755); err != nil {
		t.Fatal(err)
	}
	nested := []container.Mount{{Source: conf, Target: "/conf", ReadOnly: true}, {Source: dir + "/b/x", Target: "/conf/d/x"}, {Source: dir + "/b", Target: "/conf/sub"}}
	run("written", nested, "read", "/conf/d/x")
	run("written", nested, "read", "/conf/sub/x")
	refused("create "+host+"/sub on the node", container.Mount{Source: host, Target: "/conf", ReadOnly: true, Foreign: true}, nested[2])

	// Links that lead out of the volume.
	if err := errors.Join(os.Symlink(conf, dir+"/out"), os.Symlink(conf+"/d/x", dir+"/out-file")); err != nil {
		t.Fatal(err)
	}
	refused("leads out of the volume", container.Mount{Source: dir, Target: "/data", Own: true, Subpath: "out/new", Directory: true})
	refused("leads out of the volume", container.Mount{Source: dir, Target: "/one", Subpath: "out-file"})

	// A node that was killed while it started a container has left a pin.
	if err := pinSubpath(parts[0], filepath.Join(c.State, pinPrefix+"left")); err != nil {
		t.Fatal(err)
	}
	if pins, _ := filepath.Glob(filepath.Join(c.State, pinPrefix+"*")); len(pins) != 1 {
		t.Errorf("starts have left pins: %v", pins)
	}
	r.unpinAll()
	if left := mountsBelow(t, c.State); slices.ContainsFunc(left, func(m string) bool { return strings.Contains(m, pinPrefix) }) {
		t.Errorf("pins are left: %v", left)
	}
	has(dir+"/b/x", "1234:2345 0644")
}
