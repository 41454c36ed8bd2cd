package runtime

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestAStartingChildDoesNotKeepTheLock(t *testing.T) {
	root := t.TempDir()
	for range 2 {
		lock, err := lockRoot(root)
		if err != nil {
			t.Fatal(err)
		}
		inherited, err := unix.FcntlInt(lock.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(inherited) })
		if err := unlockRoot(lock); err != nil {
			t.Fatal(err)
		}
	}
}
