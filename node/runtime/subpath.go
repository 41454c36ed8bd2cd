package runtime

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/pkg/oci"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/internal/mounts"
	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/storage"
)

// The OCI runtime follows symbolic links in the source of a mount, and a running container could
// replace a subpath by a link after the node has checked it. The node therefore opens the subpath and
// mounts the open file at a path of its own, a pin, which it gives to the OCI runtime.

// pinPrefix begins the names of pins in the state directory.
const pinPrefix = "subpath."

// pinSubpaths replaces the sources of mounts with a subpath by pins. The caller unpins them, also
// after an error.
func (r *Runtime) pinSubpaths(id string, list []container.Mount, spec *oci.Spec) (pins []string, err error) {
	for i, m := range list {
		if m.Subpath == "" {
			continue
		}
		at := slices.IndexFunc(spec.Mounts, func(o specs.Mount) bool { return o.Source == m.Source && o.Destination == path.Clean(m.Target) })
		if at < 0 {
			return pins, mountError(m, errors.New("the path is reserved"))
		}
		pin := filepath.Join(r.cfg.State, pinPrefix+id+"."+strconv.Itoa(i))
		pins, spec.Mounts[at].Source = append(pins, pin), pin
		if err := pinSubpath(m, pin); err != nil {
			return pins, mountError(m, err)
		}
	}
	return pins, nil
}

func pinSubpath(m container.Mount, pin string) error {
	f, err := storage.OpenSubpath(m.Source, m.Subpath, nil)
	if err != nil {
		return err
	}
	defer f.Close()
	is, err := f.Stat()
	switch {
	case err != nil:
	case is.IsDir():
		err = os.Mkdir(pin, 0o700)
	case m.Directory:
		err = unix.ENOTDIR
	default:
		err = os.WriteFile(pin, nil, 0o600)
	}
	if err != nil {
		return err
	}
	if err := unix.Mount(storage.PathOf(f), pin, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return os.NewSyscallError("mount", err)
	}
	// Otherwise unpinning would also unmount what is mounted below the original.
	return os.NewSyscallError("mount", unix.Mount("", pin, "", unix.MS_PRIVATE|unix.MS_REC, ""))
}

// unpin removes pins. It never deletes recursively, since a pin shows the data of a volume.
func (r *Runtime) unpin(pins []string) {
	for _, pin := range pins {
		err := mounts.Unmount(pin)
		if err == nil {
			err = os.Remove(pin)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			r.log.Warn("cannot remove the mount of a subpath", "path", pin, "error", err)
		}
	}
}

// unpinAll removes the pins that an earlier process has left, which would keep volumes in use.
func (r *Runtime) unpinAll() {
	entries, _ := os.ReadDir(r.cfg.State) // without the directory there are none
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), pinPrefix) {
			r.unpin([]string{filepath.Join(r.cfg.State, e.Name())})
		}
	}
}

// createMountPoints creates the mount points that lie in read-only mounts, where the OCI runtime cannot
// create them.
func createMountPoints(list []container.Mount) error {
	for _, m := range list {
		outer, below, ok := enclosing(list, m)
		if !ok || !outer.ReadOnly || outer.Tmpfs {
			continue
		}
		var create *storage.Creation
		if !outer.Foreign {
			open := storage.Access{Mode: 0o755}
			create = &storage.Creation{Parents: open, Last: open, File: isFile(m)}
		}
		point, err := storage.OpenSubpath(outer.Source, path.Join(outer.Subpath, below), create)
		switch {
		case err == nil:
			point.Close()
		case errors.Is(err, storage.ErrLeavesVolume): // in the container, the link leads elsewhere
		case outer.Foreign && errors.Is(err, fs.ErrNotExist):
			return mountError(m, fmt.Errorf("the mount at %s is read-only; create %s on the node", outer.Target, filepath.Join(outer.Source, outer.Subpath, below)))
		default:
			return mountError(m, fmt.Errorf("its mount point in the read-only mount at %s: %w", outer.Target, err))
		}
	}
	return nil
}

// enclosing returns the innermost mount that contains the mount point of another, and the relative
// path of that mount point.
func enclosing(list []container.Mount, m container.Mount) (outer container.Mount, below string, ok bool) {
	for _, o := range list {
		if rest, in := strings.CutPrefix(path.Clean(m.Target), path.Clean(o.Target)+"/"); in && (!ok || len(rest) <= len(below)) {
			outer, below, ok = o, rest, true
		}
	}
	return outer, below, ok
}

// isFile reports whether a mount shows something other than a directory.
func isFile(m container.Mount) bool {
	if m.Tmpfs {
		return false
	}
	f, err := storage.OpenSubpath(m.Source, m.Subpath, nil)
	if err != nil {
		return !m.Directory
	}
	defer f.Close()
	is, err := f.Stat()
	return err == nil && !is.IsDir()
}

func mountError(m container.Mount, err error) error {
	if m.Subpath != "" {
		return fmt.Errorf("cannot mount %q of the volume at %s: %w", m.Subpath, m.Target, err)
	}
	return fmt.Errorf("cannot mount at %s: %w", m.Target, err)
}
