package runtime

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/storage"
)

func TestSharedDirectoriesStayWithTheirWriter(t *testing.T) {
	const writer, reader = 1000, 101
	image := t.TempDir()
	if err := os.Chown(t.TempDir(), reader, reader); err != nil {
		t.Skip("needs root")
	}
	for _, seeded := range []string{"files", "files/public"} { // what the other containers mount
		for _, order := range [][]int{{writer, 0, reader}, {0, reader, writer, 0, reader}} {
			volume := t.TempDir()
			for _, uid := range order {
				empty := container.Mount{Source: volume, Target: "/a", Subpath: "empty", Directory: true, Own: true, ReadOnly: uid == reader}
				files := empty
				files.Subpath, files.Seed = seeded, &container.Seed{Files: map[string]string{"files/public/a": "a"}, Mode: 0o644}
				if uid == writer {
					files.Subpath = "files"
				}
				user := storage.Access{UID: uid, GID: uid, Mode: 0o755}
				if err := prepareDirectories(t.Context(), []container.Mount{empty, files}, user, func(f func(string) error) error { return f(image) }); err != nil {
					t.Fatal(err)
				}
			}
			for _, name := range []string{"empty", "files", "files/public", "files/public/a"} {
				var s syscall.Stat_t
				if err := syscall.Stat(filepath.Join(volume, name), &s); err != nil || s.Uid != writer {
					t.Errorf("%s, users %v: %s belongs to %d (%v)", seeded, order, name, s.Uid, err)
				}
			}
		}
	}
}
