package runtime

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Some containers depend on the absolute path that a program had when they were created, and nothing can change that path
// in a running shim. Berth 0.3 and older recorded the path of the OCI runtime for all containers, an external containerd
// still gets it, and containerd records the path of the shim. If such a program moves, a symbolic link takes its place
// until the last of these containers has ended.

// The files of a bundle that name programs.
const (
	bundleRuntime = "runtime"
	bundleShim    = "shim-binary-path"
)

// recordedProgram returns the program that a file in a container's bundle names, or "" if it is unknown.
func (r *Runtime) recordedProgram(id, file string) string {
	bundles := r.words.directory()
	if bundles == "" {
		return ""
	}
	program, _ := os.ReadFile(filepath.Join(bundles, id, file)) // a container without a task has no bundle
	return string(program)
}

// linkMovedPrograms creates the links that the existing containers need, and removes the others.
func (r *Runtime) linkMovedPrograms() {
	r.linking.Lock()
	defer r.linking.Unlock()
	bundles, err := os.ReadDir(r.words.directory())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.log.Warn("cannot read which programs the containers use", "error", err)
		return
	}
	var needed []string
	for _, bundle := range bundles {
		for _, file := range []string{bundleRuntime, bundleShim} {
			path := r.recordedProgram(bundle.Name(), file)
			chosenByUser := path == r.cfg.RuntimeBinary // no other program may take its place
			if filepath.IsAbs(path) && !chosenByUser && !slices.Contains(needed, path) {
				needed = append(needed, path)
			}
		}
	}
	links := r.cfg.programLinks()
	if err := links.retain(needed); err != nil {
		r.log.Warn("cannot remove the link to a program that has moved", "error", err)
	}
	for _, path := range needed {
		if exists(path) {
			continue
		}
		target, err := exec.LookPath(filepath.Base(path))
		if err != nil {
			continue // it is not installed at the moment
		}
		if err := links.create(path, target); err != nil {
			r.log.Error("cannot restore the path of a program that running containers use", "path", path, "error", err)
			continue
		}
		r.log.Info("a program has moved; running containers reach it through a link", "link", path, "program", target)
	}
}

// programLinks is a directory with a copy of each link that this node has created, named by the link's escaped path.
type programLinks string

func (c Config) programLinks() programLinks { return programLinks(filepath.Join(c.Root, "links")) }

// create records a link before it creates it, so that a crash leaves no unknown link.
func (l programLinks) create(path, target string) error {
	if err := os.MkdirAll(string(l), 0o700); err != nil {
		return err
	}
	if err := os.Symlink(target, filepath.Join(string(l), url.PathEscape(path))); err != nil {
		return err
	}
	return os.Symlink(target, path)
}

// retain removes all links except those that are needed and still lead to a program. It keeps whatever a package or a user
// has put in the place of a link.
func (l programLinks) retain(needed []string) error {
	entries, err := os.ReadDir(string(l))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		err = errors.Join(err, l.removeUnlessNeeded(entry.Name(), needed))
	}
	return err
}

func (l programLinks) removeUnlessNeeded(name string, needed []string) error {
	record := filepath.Join(string(l), name)
	path, err := url.PathUnescape(name)
	if err != nil {
		return err
	}
	target, err := os.Readlink(record)
	if err != nil {
		return err
	}
	if current, _ := os.Readlink(path); current == target {
		if slices.Contains(needed, path) && exists(path) {
			return nil
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return os.Remove(record)
}

// exists reports whether a path leads to a file.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
