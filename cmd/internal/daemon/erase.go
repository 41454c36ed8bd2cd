package daemon

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Erase deletes the credentials in the data directory of a master or a node, and the entries that match some
// patterns. Other entries stay, because the user may keep files there.
func Erase(data string, patterns ...string) error {
	for _, pattern := range append(patterns, "masters.json", "pki", duplicateFile) {
		names, err := fs.Glob(os.DirFS(data), pattern)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := Empty(filepath.Join(data, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// Empty is os.RemoveAll, except that it accepts that the empty mount point of a disk remains.
func Empty(path string) error {
	err := os.RemoveAll(path)
	if left, unreadable := os.ReadDir(path); unreadable == nil && len(left) == 0 {
		return nil
	}
	return err
}
