package compose

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// Limits of a file or directory that is taken for configuration. Anything larger is data.
const (
	maxFilesSize  = 4 << 20
	maxFilesCount = 500
)

var errEmpty = errors.New("it has no files")

// treeReader collects the files of a mount.
type treeReader struct {
	files
	given, root string // the path of the mount, before and after its links are resolved
	size        int64
}

// readFiles reads a file or a directory tree. Links within the tree become copies. If a config map cannot stand for
// the tree, the error is a clause that says why.
func readFiles(name string) (*files, error) {
	root, err := filepath.EvalSymlinks(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, err
	} else if err != nil {
		return nil, unreadable(filepath.Base(name))
	}
	r := &treeReader{given: name, root: root}
	switch err := r.read(root, "", nil); {
	case err != nil:
		return nil, err
	case len(r.entries) > 0:
		return &r.files, nil
	case len(r.skipped) > 0:
		return nil, fmt.Errorf("it has only links that cannot be copied, such as %s", r.skipped[0])
	}
	return nil, errEmpty
}

func unreadable(name string) error { return fmt.Errorf("%s cannot be read", name) }

// read adds a file or directory. within is its path in the mount, and above has the directories that lead to it.
func (r *treeReader) read(file, within string, above []string) error {
	key := within
	if key == "" {
		key = filepath.Base(r.given)
	}
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return unreadable(key)
	case path.Base(key) == ".git":
		return errors.New("it contains a git repository")
	case (within != "" || !info.IsDir()) && !object.IsFileKey(key):
		return fmt.Errorf("a config map cannot have a file named %q", key)
	case info.IsDir():
		entries, err := os.ReadDir(file)
		if err != nil {
			return unreadable(key)
		}
		return r.readEntries(slices.DeleteFunc(entries, isPlaceholder), within, append(above, file))
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", key)
	}
	if r.size += info.Size(); r.size > maxFilesSize {
		return fmt.Errorf("it is larger than %s", draft.Bytes(maxFilesSize))
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return unreadable(key)
	}
	r.entries, r.paths = append(r.entries, entry{key, data}), append(r.paths, under(r.given, within))
	if info.Mode()&0o100 != 0 {
		r.mode |= 0o755
	}
	if info.Mode()&0o002 != 0 {
		r.mode |= 0o666
	}
	r.secret = r.secret || holdsSecrets(key, data)
	return nil
}

// readEntries adds the entries of the last directory in dirs.
func (r *treeReader) readEntries(entries []fs.DirEntry, within string, dirs []string) error {
	r.directory = true
	if len(entries) == 0 && within != "" { // A config map has only files.
		r.entries = append(r.entries, entry{key: within + "/.keep"})
	}
	for _, e := range entries {
		if len(r.entries)+len(r.skipped) >= maxFilesCount {
			return fmt.Errorf("it has more than %d files", maxFilesCount)
		}
		key := path.Join(within, e.Name())
		// A container would not see what a link leads to outside the mount.
		file, err := filepath.EvalSymlinks(filepath.Join(dirs[len(dirs)-1], e.Name()))
		if err != nil || !strings.HasPrefix(file, r.root+string(filepath.Separator)) || slices.Contains(dirs, file) {
			r.skipped = append(r.skipped, key)
		} else if err := r.read(file, key, dirs); err != nil {
			return err
		}
	}
	return nil
}

func isPlaceholder(d fs.DirEntry) bool {
	return slices.Contains([]string{".gitkeep", ".gitignore", ".DS_Store"}, d.Name())
}
