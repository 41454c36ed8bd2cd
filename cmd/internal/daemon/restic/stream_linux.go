package restic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/berthdev/berth/cluster/object"
	"golang.org/x/sys/unix"
)

// filesBeyond returns the paths of the longest files of a snapshot, without which the others fit into some room.
func (r Repository) filesBeyond(ctx context.Context, s Snapshot, room object.Bytes) (paths []string, err error) {
	const (
		shortest      = 64 << 10 // each file takes a process
		mostPathBytes = 1 << 20  // and an argument
	)
	type file struct {
		Path, Type string
		Size       int64
	}
	var files []file
	excess := -int64(room)
	err = r.run(ctx, command{args: []string{"ls", "--json", "--no-lock", s.ID}, stdout: &lineWriter{line: func(line []byte) {
		var f file
		if json.Unmarshal(line, &f) != nil || f.Type != "file" {
			return
		}
		if excess += f.Size; f.Size >= shortest && !strings.ContainsRune(f.Path, utf8.RuneError) { // JSON has changed such a path
			files = append(files, f)
		}
	}}})
	slices.SortFunc(files, func(a, b file) int { return cmp.Compare(b.Size, a.Size) })
	pathBytes := 0
	for i, f := range files {
		mayBeLinked := i > 0 && f.Size == files[i-1].Size // all names of a file have to be restored in the same way
		if pathBytes += len(f.Path); excess <= 0 && !mayBeLinked || pathBytes > mostPathBytes {
			break
		}
		paths, excess = append(paths, strings.TrimPrefix(f.Path, "/")), excess-f.Size
	}
	return paths, err
}

// storedFile is an entry of a directory, as restic's design document specifies it.
type storedFile struct {
	Name         string // with Go's escape sequences
	Subtree      string
	Size         int64
	Mode         fs.FileMode
	UID, GID     int
	Atime, Mtime time.Time
	Inode, Links uint64
	Device       uint64 `json:"device_id"`
	Attributes   []struct {
		Name  string
		Value []byte
	} `json:"extended_attributes"`
}

// storedTree is a directory.
type storedTree struct{ Nodes []storedFile }

// lookUp returns a file of a snapshot. trees has the directories that have been read, by their IDs.
func (r Repository) lookUp(ctx context.Context, s Snapshot, path string, trees map[string]storedTree) (f storedFile, err error) {
	f.Subtree = s.Tree
	for name := range strings.SplitSeq(path, "/") {
		tree, known := trees[f.Subtree]
		if !known && snapshotID.MatchString(f.Subtree) {
			if tree, err = query[storedTree](ctx, r, "cat", "blob", f.Subtree); err != nil {
				return f, err
			}
			trees[f.Subtree] = tree
		}
		i := slices.IndexFunc(tree.Nodes, func(entry storedFile) bool {
			plain, _ := strconv.Unquote(`"` + entry.Name + `"`)
			return plain == name
		})
		if i < 0 {
			return f, r.fail(Damaged, "the snapshot "+s.ID+" lacks "+strconv.Quote(path))
		}
		f = tree.Nodes[i]
	}
	return f, nil
}

// streamFiles adds files to a restored snapshot without ever allocating their holes.
func (r Repository) streamFiles(ctx context.Context, s Snapshot, root *os.Root, paths []string) error {
	trees, written := map[string]storedTree{}, map[fileID]string{}
	for _, path := range paths {
		stored, err := r.lookUp(ctx, s, path, trees)
		if err != nil {
			return err
		}
		err = inParent(root, path, func(*os.File) error {
			id := fileID{stored.Device, stored.Inode}
			if first, ok := written[id]; ok && stored.Links > 1 {
				return root.Link(first, path)
			}
			written[id] = path
			return r.streamFile(ctx, s, root, path, stored)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r Repository) streamFile(ctx context.Context, s Snapshot, root *os.Root, path string, stored storedFile) error {
	f, err := root.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = r.reading(func(flags ...string) error {
		w := &runWriter{run: func(p []byte, offset int64, zero bool) (err error) {
			if !zero {
				_, err = f.WriteAt(p, offset)
			}
			return err
		}}
		err := r.run(ctx, command{args: append([]string{"dump", s.ID, "/" + path}, flags...), data: w})
		if err == nil && w.offset != stored.Size {
			err = fmt.Errorf("restic has restored %d of the %d bytes of %q", w.offset, stored.Size, path)
		}
		return cmp.Or(w.err, err)
	})
	if err == nil {
		err = errors.Join(f.Truncate(stored.Size), stored.setAttributes(f))
	}
	if err = cmp.Or(err, f.Close()); err != nil {
		return err
	}
	return root.Chtimes(path, stored.Atime, stored.Mtime)
}

// setAttributes sets the owner first, because that removes the privileges of a program.
func (s storedFile) setAttributes(f *os.File) error {
	if err := f.Chown(s.UID, s.GID); err != nil {
		return err
	}
	_ = unix.Fremovexattr(int(f.Fd()), "system.posix_acl_access") // it may have inherited one from its directory
	for _, a := range s.Attributes {
		if err := unix.Fsetxattr(int(f.Fd()), a.Name, a.Value, 0); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return &fs.PathError{Op: "setxattr", Path: f.Name(), Err: err}
		}
	}
	return f.Chmod(s.Mode)
}
