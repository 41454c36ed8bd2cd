package storage

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// An overlay has only the rights of its user on any file system. "make kernel" tests it with an NFS server.
func TestPrivatePartsAreReadAsTheirOwners(t *testing.T) {
	asRoot(t)
	dir, point := t.TempDir(), t.TempDir()+"/v"+backupSuffix
	mountDisk(t, dir)
	noErrors(t, os.Mkdir(point, 0o700), os.Symlink("first", dir+"/link"))
	for name, uid := range map[string]int{"first": 999, "second": 70, "unlisted": 71} {
		write(t, dir+"/"+name, name)
		noErrors(t, os.Chown(dir+"/"+name, uid, uid))
	}
	defer func() { noErrors(t, unmount(point)) }()
	noErrors(t, mountAsOwners(dir, point, []privatePart{{"", owner{999, 999}}, {"/second", owner{70, 70}}}, t.Context().Err))
	wantFile(t, point+"/first", "first")
	wantFile(t, point+"/second", "second")
	for name, want := range map[string]error{"unlisted": unix.EACCES, "link": unix.ELOOP} {
		if _, err := os.ReadFile(point + "/" + name); !errors.Is(err, want) {
			t.Errorf("reading %s: %v", name, err)
		}
	}
}
