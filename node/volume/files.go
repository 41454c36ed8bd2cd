package volume

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// underWay is the suffix of a file or directory that is being created.
const underWay = ".~"

// writeFiles makes dir contain exactly these files, by their relative paths. They have their mode and
// owner from the moment that they are visible.
//
// Mounts depend on the paths in held, which therefore keep their inodes: a mount would go on showing a
// file that was replaced, and would vanish with its mount point.
func writeFiles(dir string, files map[string]string, held []string, of access) error {
	dirs := map[string]bool{}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(files)), held) {
		if !fs.ValidPath(name) || name == "." || strings.ContainsRune(name, 0) || slices.ContainsFunc(strings.Split(name, "/"), func(n string) bool { return len(n) > 255 }) {
			return object.Errorf(object.CodeInvalid, object.Ref{}, "key %q is not a valid file name", name)
		}
		for d := path.Dir(name); d != "."; d = path.Dir(d) {
			dirs[d] = true
		}
	}
	if err := removeOthers(dir, files, dirs, held); err != nil {
		return err
	}
	temporary := underWay
	for _, taken := files[temporary]; taken || dirs[temporary]; _, taken = files[temporary] {
		temporary += "~"
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file, of := filepath.Join(dir, name), of.ofFile(name)
		b, err := os.ReadFile(file)
		switch {
		case err == nil && string(b) == files[name]:
			continue
		case err == nil && slices.Contains(held, name):
			err = errors.Join(os.WriteFile(file, []byte(files[name]), 0o444), of.apply(file))
		default:
			if err = makeParents(dir, name); err == nil {
				err = durable.Swap(file, filepath.Join(dir, temporary), []byte(files[name]), 0o600, func(f *os.File) error { return of.apply(f.Name()) })
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// removeOthers removes what is not among the files and directories. A held file is only emptied.
func removeOthers(top string, files map[string]string, dirs map[string]bool, held []string) error {
	return fs.WalkDir(os.DirFS(top), ".", func(name string, e fs.DirEntry, err error) error {
		_, isFile := files[name]
		switch isHeld := slices.Contains(held, name); {
		case err != nil || name == ".":
			return err
		case e.IsDir() && (dirs[name] || isHeld), !e.IsDir() && isFile:
			return nil
		case isHeld:
			return os.Truncate(filepath.Join(top, name), 0)
		}
		if err := os.RemoveAll(filepath.Join(top, name)); err != nil || !e.IsDir() {
			return err
		}
		return fs.SkipDir
	})
}

// makeParents creates the directories of a file so that all users can enter them, whatever the umask.
func makeParents(top, name string) error {
	dir := path.Dir(name)
	if dir == "." {
		return nil
	}
	if err := makeParents(top, dir); err != nil {
		return err
	}
	if err := os.Mkdir(filepath.Join(top, dir), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.Chmod(filepath.Join(top, dir), 0o755) //nolint:gosec // Open excludes the other users of the node
}
