package restic_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cmd/internal/daemon/restic"
)

func TestLiveCopyToleratesFilesThatVanish(t *testing.T) {
	t.Parallel()
	r, dir := inDirectory(t, t.TempDir()), data(t, []byte("stays"))
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		const present = 100
		for i := 0; ctx.Err() == nil; i++ {
			upload := filepath.Join(dir, fmt.Sprint(i%(2*present)))
			os.Mkdir(upload, 0o700)
			os.WriteFile(filepath.Join(upload, "part"), []byte(upload), 0o600)
			os.RemoveAll(filepath.Join(dir, fmt.Sprint((i+present)%(2*present))))
		}
	})
	_, err := r.Save(t.Context(), dir, restic.SaveOptions{Volume: db, Live: true})
	cancel()
	writer.Wait()
	must(t, err)
	wantOnly(t, r, "stays")
}

func TestLiveCopyFailsForAnUnreadableFile(t *testing.T) {
	t.Parallel()
	r, dir := inDirectory(t, t.TempDir()), data(t, nil)
	file := filepath.Join(dir, "rows")
	if os.Geteuid() != 0 {
		must(t, os.Chmod(file, 0))
	} else if err := unix.Mount("/proc/self/clear_refs", file, "", unix.MS_BIND, ""); err != nil { // not even root can read it
		t.Skip("needs root: ", err)
	}
	defer unix.Unmount(file, unix.MNT_DETACH)
	_, err := r.Save(t.Context(), dir, restic.SaveOptions{Volume: db, Live: true})
	wantReason(t, err, restic.Incomplete)
	wantNoBackup(t, r, err)
}
