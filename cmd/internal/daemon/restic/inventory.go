package restic

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"unicode/utf8"

	"github.com/berthdev/berth/cluster/object"
)

// blockSize is the size of the smallest hole that a restore makes.
const blockSize = 4096

// inventory is what a restore has to know about a directory, and restic does not record.
type inventory struct {
	length object.Bytes // of all files, as restic reads them
	size   object.Bytes // without holes, and with each file counted once however many names it has
	sparse bool
	links  []link
}

// takeInventory examines the files below a directory. It leaves it to restic to report unreadable ones.
func takeInventory(ctx context.Context, dir string) (v inventory, err error) {
	counted, linkBytes := map[fileID]bool{}, 0
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.Type().IsRegular():
			if info, err := entry.Info(); err == nil {
				v.addFile(info, counted)
			}
		case entry.Type() == fs.ModeSymlink:
			if target, err := os.Readlink(path); err == nil && !utf8.ValidString(target) {
				l := link{path[len(dir)+1:], target}
				if linkBytes += len(l.path) + len(l.target); linkBytes <= mostLinkBytes {
					v.links = append(v.links, l)
				}
			}
		}
		return context.Cause(ctx)
	})
	return v, err
}

// fileID identifies a file that has several names. It is zero for other files.
type fileID struct{ device, inode uint64 }

func (v *inventory) addFile(info fs.FileInfo, counted map[fileID]bool) {
	size := info.Size()
	v.length += object.Bytes(size)
	allocated, id := allocationOf(info)
	if id != (fileID{}) && counted[id] {
		return
	}
	counted[id] = true
	if size-allocated >= blockSize { // a small file may be stored in its inode
		size, v.sparse = allocated, true
	}
	v.size += object.Bytes(size)
}

// link is a symbolic link whose target is not UTF-8. restic 0.14 replaces the invalid bytes of such a target, also
// when it restores the backup of a newer version.
type link struct{ path, target string }

// mostLinkBytes limits the links in the tags of a snapshot, which are arguments of restic.
const mostLinkBytes = 64 << 10
