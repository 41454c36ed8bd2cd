package restic_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

func TestLocksAfterAPowerCut(t *testing.T) {
	t.Parallel()
	r := inDirectory(t, t.TempDir())
	host, err := os.Hostname()
	must(t, err)
	// After the reboot, another program has the ID of the process that made a lock.
	successor := exec.Command("sleep", "3600")
	must(t, successor.Start())
	t.Cleanup(func() { _ = successor.Process.Kill() })
	restictest.Lock(t, r.Access.Repository, host, successor.Process.Pid, time.Now())
	restictest.Lock(t, r.Access.Repository, "another-"+host, 1, time.Now().Add(-time.Hour))

	save(t, r, []byte("one"))
	if left := restictest.Files(t, filepath.Join(r.Access.Repository, "locks")); len(left) > 0 {
		t.Errorf("%d locks are left", len(left))
	}
	must(t, successor.Process.Kill())
	if err := successor.Wait(); successor.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Errorf("the other program was ended before: %v", err)
	}

	// A recent lock of another machine may be in use. It does not prevent a restore.
	live := restictest.Lock(t, r.Access.Repository, "another-"+host, successor.Process.Pid, time.Now())
	wantReason(t, r.Prune(t.Context()), restic.Locked)
	wantOnly(t, r, "one")
	if _, err := os.Stat(live); err != nil {
		t.Errorf("the lock was removed: %v", err)
	}
}

func TestLockOfARunningProcessStays(t *testing.T) {
	t.Parallel()
	r := inDirectory(t, t.TempDir())
	// This process waits for its input, as one that the user has started might.
	other := exec.Command("restic", "backup", "--no-cache", "--stdin")
	other.Env = []string{"RESTIC_REPOSITORY=" + r.Access.Repository, "RESTIC_PASSWORD=" + passphrase}
	input, err := other.StdinPipe()
	must(t, err)
	must(t, other.Start())
	t.Cleanup(func() { _, _, _ = input.Close(), other.Process.Kill(), other.Wait() })
	clustertest.Eventually(t, "the process has its lock", func() bool {
		locks, _ := filepath.Glob(filepath.Join(r.Access.Repository, "locks", strings.Repeat("?", 64)))
		return len(locks) > 0
	})
	wantReason(t, r.Prune(t.Context()), restic.Locked)
}

func TestLockOfAnEndedPruneIsRemoved(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	restictest.InitStore(t, store, passphrase)
	r := restic.Repository{Access: restic.Volumes(store, passphrase)}
	host, err := os.Hostname()
	must(t, err)
	lock := restictest.Lock(t, r.Access.Repository, host, 1, time.Now())
	must(t, r.AdmitNodes(t.Context()))
	if _, err := os.Stat(lock); err == nil {
		t.Error("the master has left its lock to the nodes")
	}
	restictest.Lock(t, r.Access.Repository, "another-"+host, 1, time.Now().Add(-time.Hour))
	_, err = r.Save(t.Context(), data(t, nil), restic.SaveOptions{Volume: db, Early: true})
	must(t, err)
}

// smallDisk returns a directory with a file system of its own.
func smallDisk(t *testing.T, size string) string {
	if !machine.Privileged() {
		t.Skip("mounting needs root")
	}
	dir := t.TempDir()
	must(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size))
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

func TestFullLocalDiskIsNotAFullStore(t *testing.T) {
	r, disk := inDirectory(t, t.TempDir()), smallDisk(t, "64k")
	t.Setenv("TMPDIR", disk)
	wantReason(t, trySave(t, r, noise(2<<20)), restic.TempFull)
}

func TestFullDirectory(t *testing.T) {
	t.Parallel()
	r := inDirectory(t, smallDisk(t, "1m"))
	save(t, r, []byte("one"))
	wantReason(t, trySave(t, r, noise(2<<20)), restic.Full)
	wantOnly(t, r, "one")
	must(t, r.Check(t.Context(), true))
}
