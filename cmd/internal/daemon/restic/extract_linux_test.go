package restic_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"golang.org/x/sys/unix"
)

// describe returns what a restore has to keep of each file below a directory, and the space that they occupy.
func describe(t *testing.T, dir string) (files []string, used int64) {
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		must(t, err)
		s := info.Sys().(*syscall.Stat_t)
		target, _ := os.Readlink(path)
		text := fmt.Sprintf("%q %v %d:%d %v %q", path[len(dir):], info.Mode(), s.Uid, s.Gid, info.ModTime(), target)
		if info.Mode().IsRegular() {
			content, err := os.ReadFile(path)
			must(t, err)
			attribute := make([]byte, 8)
			unix.Getxattr(path, "trusted.note", attribute)
			text += fmt.Sprintf(" %d links, %d bytes, %x %q", s.Nlink, len(content), crc32.ChecksumIEEE(content), attribute)
			used += s.Blocks * 512
		}
		files = append(files, text)
		return nil
	}))
	return files, used
}

func wantRestored(t *testing.T, r restic.Repository, saved object.BackupCopy, original, disk string) {
	t.Helper()
	to := filepath.Join(disk, "restored")
	must(t, r.Fetch(t.Context(), saved.ID, db, to, nil))
	want, before := describe(t, original)
	got, after := describe(t, to)
	if !slices.Equal(got, want) || after > before {
		t.Errorf("restored in %d bytes:\n%s\nwant in %d bytes:\n%s", after, strings.Join(got, "\n"), before, strings.Join(want, "\n"))
	}
}

func TestSparseFilesFitWhereTheyFitted(t *testing.T) {
	t.Parallel()
	r, dir := inDirectory(t, t.TempDir()), smallDisk(t, "1m")
	must(t, os.Mkdir(filepath.Join(dir, "log"), 0o750))
	const odd = `log/ a "b" [c]*?\é$HOME, `
	// The scattered data of the second file leaves restic no chunk of zeros.
	for name, stride := range map[string]int64{"index": 8 << 20, odd: 100_000, "program": 2 << 20} {
		const length = 3<<20 + 5
		f, err := os.Create(filepath.Join(dir, name))
		must(t, err)
		for at := stride; at < length; at += stride {
			_, err := f.WriteAt(noise(100), at)
			must(t, err)
		}
		must(t, errors.Join(f.Truncate(length), f.Chown(70, 71), f.Chmod(0o440), unix.Setxattr(f.Name(), "trusted.note", []byte("kept"), 0), f.Close()))
	}
	must(t, errors.Join(os.Link(filepath.Join(dir, odd), filepath.Join(dir, "same")), os.WriteFile(filepath.Join(dir, "rows"), noise(5000), 0o600)))
	saved, err := r.Save(t.Context(), dir, restic.SaveOptions{Volume: db})
	if must(t, err); saved.Size > 200<<10 {
		t.Errorf("a node would ask for %s of room", saved.Size.Human())
	}
	wantRestored(t, r, saved, dir, smallDisk(t, "1m"))
	wantRestored(t, r, saved, dir, smallDisk(t, "64m")) // as for a volume with an enforced size on a larger disk

	tiny := filepath.Join(smallDisk(t, "64k"), "restored")
	must(t, r.Try(t.Context(), saved, tiny, nil))
	if err := r.Fetch(t.Context(), saved.ID, db, tiny, nil); !object.IsCode(err, object.CodeTooLarge) {
		t.Errorf("a restore without room returned %v", err)
	}
}

func TestLinksThatAreNotUTF8(t *testing.T) {
	t.Parallel()
	r, dir := inDirectory(t, t.TempDir()), data(t, nil)
	must(t, os.Symlink("caf\xe9, 100%", filepath.Join(dir, "men\xfc")))
	saved, err := r.Save(t.Context(), dir, restic.SaveOptions{Volume: db})
	must(t, err)
	wantRestored(t, r, saved, dir, t.TempDir())
}
