package volume

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// access has the owner and mode of a file or directory.
type access struct {
	mode     uint32 // in the form that chmod takes
	uid, gid int
	modes    map[string]uint32 // of the files that have one of their own, by path
}

// ofFile returns the access for one file of a volume.
func (a access) ofFile(path string) access {
	a.mode = cmp.Or(a.modes[path], a.mode)
	return a
}

// By default, all users of a pod's images can read the files and write to the empty directories.
// Open excludes the other users of the node.
const (
	fileMode = 0o444
	dirMode  = 0o1777
)

// accessOf returns the access for the files of a volume, or for its empty directory.
func accessOf(vol *object.Volume) (access, error) {
	of := access{mode: uint32(vol.Mode)} //nolint:gosec // four octal digits
	if of.mode == 0 && vol.EmptyDir != nil {
		of.mode = dirMode
	} else if of.mode == 0 {
		of.mode = fileMode
	}
	of.modes = map[string]uint32{}
	for _, s := range vol.Sources() {
		path, _ := s.PathOf(s.Key)
		of.modes[path] = uint32(s.Mode) //nolint:gosec // three octal digits
	}
	var err error
	if of.uid, of.gid, err = object.ParseOwner(vol.Owner); err != nil {
		return of, object.Errorf(object.CodeInvalid, object.Ref{}, "%w", err)
	}
	return of, nil
}

// apply sets owner and mode of what root has just created, independent of the umask. The owner comes
// first, since changing it may clear mode bits.
func (a access) apply(path string) error {
	if a.uid != 0 || a.gid != 0 {
		if err := os.Chown(path, a.uid, a.gid); err != nil {
			return err
		}
	}
	if err := unix.Chmod(path, a.mode); err != nil {
		return fmt.Errorf("chmod %04o %s: %w", a.mode, path, err)
	}
	return nil
}

// makeDir creates an empty directory unless it exists: programs such as databases may have changed
// its mode meanwhile.
func makeDir(dir string, of access) error {
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	tmp := dir + underWay
	if err := os.MkdirAll(tmp, 0o700); err != nil {
		return err
	}
	if err := of.apply(tmp); err != nil {
		return err
	}
	return os.Rename(tmp, dir)
}
