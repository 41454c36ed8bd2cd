package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/node/internal/mounts"
)

// mountedAt returns the device number (major:minor) of what is mounted at a path, or "".
func mountedAt(path string) (string, error) {
	found, err := mounts.At(path)
	if len(found) == 0 {
		return "", err
	}
	top := found[len(found)-1]
	return fmt.Sprintf("%d:%d", top.Major, top.Minor), nil
}

// mountsBelow returns the mount points below a directory, relative to it and with parents first. Pods see their files
// as part of the volume. A missing directory has none.
func mountsBelow(dir string) (below []string, err error) {
	dir, err = filepath.EvalSymlinks(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	points, err := mounts.Within(dir)
	for _, point := range points {
		if name, ok := strings.CutPrefix(point, dir+"/"); ok {
			below = append(below, name)
		}
	}
	slices.Sort(below)
	return slices.Compact(below), err
}

// unmount unmounts everything at a mount point of the node and removes it.
func unmount(point string) error {
	found, err := mounts.At(point) // not those below it: to find them, the kernel asks the file system
	for range found {
		if strings.HasSuffix(point, backupSuffix) { // an agent may have been killed in the middle of bindTree
			if err := makePrivate(point); err != nil {
				return err
			}
		}
		err = errors.Join(err, mounts.Unmount(point))
	}
	if err != nil {
		return err
	}
	if err := os.Remove(point); err != nil && !errors.Is(err, fs.ErrNotExist) { // never RemoveAll: it may be mounted again
		return err
	}
	return nil
}
