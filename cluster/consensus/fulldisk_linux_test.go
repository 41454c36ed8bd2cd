package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// needMounts must be called outside of virtual time, where a skipped test would count as passed.
func needMounts(t *testing.T) {
	t.Helper()
	if !machine.Privileged() {
		t.Skip("only root can mount")
	}
}

// A real file system that is really full: proposals are refused with the reason,
// nothing acknowledged is lost, and with space the master goes on, also after a
// restart.
func TestReallyFullDisk(t *testing.T) {
	needMounts(t)
	inVirtualTime(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := syscall.Mount("berth-test", dir, "tmpfs", 0, "size=6m"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
		ballast := filepath.Join(dir, "ballast")
		if err := os.WriteFile(ballast, make([]byte, 3<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		c := newCluster(t, 1, func(string) Storage { return Disk(filepath.Join(dir, "m1")) }, nil)
		ctx := context10(t)
		l := c.leader()
		written := 0
		var err error
		for ; written < 1000; written++ {
			if _, err = l.Propose(ctx, create(configMap(fmt.Sprintf("o%04d", written), strings.Repeat("x", 50_000)))); err != nil {
				break
			}
		}
		if !object.IsCode(err, object.CodeUnavailable) || !strings.Contains(err.Error(), "no space left on device") || !strings.Contains(err.Error(), dir) {
			t.Fatalf("after %d writes: %v", written, err)
		}
		if err := os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
		eventually(t, "it goes on with space", func() bool {
			_, err := l.Propose(ctx, create(configMap("after", "x")))
			return err == nil || object.IsCode(err, object.CodeExists)
		})
		check := func(v *state.Snapshot) {
			t.Helper()
			for i := range written {
				if valueOf(v, fmt.Sprintf("o%04d", i)) == "" {
					t.Errorf("acknowledged write %d of %d is lost", i, written)
				}
			}
			if valueOf(v, "after") == "" {
				t.Error("the write after it is lost")
			}
		}
		check(l.Snapshot())
		c.kill("m1")
		c.start("m1")
		check(c.leader().Snapshot())
	})
}

// Snapshots that a full disk or a power cut has ended take no space, and one that is under
// way is left alone.
func TestUnfinishedSnapshotsAreDeleted(t *testing.T) {
	needMounts(t)
	inVirtualTime(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := syscall.Mount("berth-test", dir, "tmpfs", 0, "size=1m"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
		s, err := openSnapshots(dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		underWay := filepath.Join(dir, "snapshots", "1-5-9.tmp")
		if err := os.Mkdir(underWay, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(underWay, "state.bin"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, 2<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		_, transport := raft.NewInmemTransport("")
		if _, err := s.Create(1, 7, 1, raft.Configuration{}, 1, transport); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("on a full disk: %v", err)
		}
		if left := snapshotNames(t, dir); !slices.Equal(left, []string{"1-5-9.tmp"}) {
			t.Errorf("after a full disk: %v", left)
		}
		if err := os.Remove(filepath.Join(dir, "ballast")); err != nil {
			t.Fatal(err)
		}
		newCluster(t, 1, func(string) Storage { return Disk(dir) }, patient)
		if left := snapshotNames(t, dir); len(left) > 0 {
			t.Errorf("after a start: %v", left)
		}
	})
}
