package modules

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/dirhash"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

// ShippedPrefix begins the source of a module that is part of the program, as in "berth:postgresql".
const ShippedPrefix = "berth:"

// findShipped returns the directory with the pinned version of such a module. It needs no network.
func (s *Store) findShipped(source string) (string, error) {
	if err := s.read(); err != nil {
		return "", err
	}
	versions, err := s.shippedVersions(strings.TrimPrefix(source, ShippedPrefix))
	if err != nil {
		return "", err
	}
	lock, pinned := s.pinned[source]
	version, _ := strconv.Atoi(lock.Version)
	switch {
	case !pinned && (s.mode == Locked || s.mode == Kept):
		return "", &object.Error{Code: object.CodeNotFound, Message: "the module " + source + " is not in " + hcl.LockFile, Hint: "Pin it with: berth init"}
	case version > len(versions): // an upgrade must not go back either
		return "", &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("%s pins version %d of %s, and this program has only version %d", hcl.LockFile, version, source, len(versions)), Hint: "Upgrade Berth on this computer."}
	case !pinned || s.mode == Upgrade:
		version = len(versions)
		lock = hcl.Locked{Source: source, Version: strconv.Itoa(version)}
	}
	files := versions[max(version, 1)-1]
	hash, err := hashOfShipped(files)
	if err != nil {
		return "", err
	}
	if lock.Hash != "" && lock.Hash != hash {
		return "", &object.Error{Code: object.CodeConflict, Message: fmt.Sprintf("version %d of %s has other files in this program than %s pins", version, source, hcl.LockFile),
			Hint: "Use the program that wrote the lock file, or pin these files with: berth init --upgrade"}
	}
	lock.Hash = hash
	root, err := s.unpack(files, lock)
	if err != nil {
		return "", err
	}
	if version < len(versions) && s.Outdated != nil {
		s.Outdated(source, len(versions))
	}
	s.used.Modules = append(s.used.Modules, lock)
	return root, nil
}

// shippedVersions returns the versions of a module, beginning with the first.
func (s *Store) shippedVersions(name string) (versions []fs.FS, _ error) {
	var dirs []string
	if s.Shipped != nil {
		dirs, _ = fs.Glob(s.Shipped, "*") // the pattern is valid
	}
	names := slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return strings.Contains(dir, "@") })
	if !slices.Contains(names, name) {
		return nil, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("this program has no module %.80q", name), Hint: "Its modules are: " + strings.Join(names, ", ")}
	}
	for dir := ""; dir != name; {
		if dir = fmt.Sprint(name, "@", len(versions)+1); !slices.Contains(dirs, dir) {
			dir = name
		}
		files, err := fs.Sub(s.Shipped, dir)
		if err != nil {
			return nil, err
		}
		versions = append(versions, files)
	}
	return versions, nil
}

func hashOfShipped(files fs.FS) (string, error) {
	var names []string
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return dirhash.Hash1(names, func(name string) (io.ReadCloser, error) { return files.Open(name) })
}

// unpack writes the files beside the fetched modules, where builders and editors can read them.
func (s *Store) unpack(files fs.FS, lock hcl.Locked) (string, error) {
	root, err := s.place(lock.Hash)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(root); err == nil {
		return root, s.unchanged(root, lock)
	}
	home, err := s.home()
	if err != nil {
		return "", err
	}
	work, err := os.MkdirTemp(home, ".fetch-*")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	tree := filepath.Join(work, "tree")
	if err := os.CopyFS(tree, files); err != nil {
		return "", err
	}
	if err := os.Rename(tree, root); err != nil && s.unchanged(root, lock) != nil { // another process may have been faster
		return "", err
	}
	return root, nil
}
