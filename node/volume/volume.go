package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/mounts"
)

// Volumes manages the volumes of a node's pods. Its methods can be called concurrently for
// different pods.
type Volumes struct{ root string }

// Open returns Volumes that uses root, which is created if it is missing. Only its owner can access
// it: the mode of this directory, not those of the files, protects the contents from other users of
// the host.
func Open(root string) (*Volumes, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(root, 0o700); err != nil {
		return nil, fmt.Errorf("directory for volumes: %w", err)
	}
	if err := os.Chmod(root, 0o700); err != nil {
		return nil, fmt.Errorf("directory for volumes: %w", err)
	}
	return &Volumes{root: root}, nil
}

// secretLimit limits the memory of one secret volume.
const secretLimit = 16 << 20

// Prepare creates the volumes of a pod and returns the host path of each by name. files has the
// contents of config map and secret volumes, by volume name. It can be repeated: empty directories
// keep their content, and files are written again. Errors with CodeInvalid can be fixed only by
// changing the pod or the host (a missing host path, an impossible file name).
func (v *Volumes) Prepare(pod string, volumes []object.Volume, files map[string]map[string]string) (map[string]string, error) {
	paths := make(map[string]string, len(volumes))
	for _, vol := range volumes {
		path, err := v.prepare(pod, &vol, files[vol.Name])
		if err != nil {
			var e *object.Error
			if errors.As(err, &e) {
				return nil, object.Errorf(e.Code, object.Ref{}, "volume %s: %w", vol.Name, err)
			}
			return nil, fmt.Errorf("volume %s: %w", vol.Name, err)
		}
		paths[vol.Name] = path
	}
	return paths, nil
}

func (v *Volumes) prepare(pod string, vol *object.Volume, files map[string]string) (string, error) {
	dir, err := v.dir(pod, vol.Name)
	if err != nil {
		return "", err
	}
	if vol.HostPath != "" {
		return hostPath(vol.HostPath, vol.Create)
	}
	of, err := accessOf(vol)
	if err != nil {
		return "", err
	}
	if vol.EmptyDir != nil && !vol.EmptyDir.Memory {
		return dir, makeDir(dir, of)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	switch {
	case hasSecrets(vol):
		if err := tmpfs(dir, secretLimit, access{mode: 0o755}); err != nil {
			return "", err
		}
		return dir, writeFiles(dir, files, nil, of)
	case len(vol.Sources()) > 0:
		return dir, writeFiles(dir, files, nil, of)
	case vol.EmptyDir != nil:
		return dir, tmpfs(dir, int64(vol.EmptyDir.Size), of)
	}
	return "", object.Errorf(object.CodeInvalid, object.Ref{}, "it has none of config_map, secret, empty_dir, host_path")
}

func hasSecrets(vol *object.Volume) bool {
	return slices.ContainsFunc(vol.Sources(), func(s object.FileSource) bool { return s.Secret != "" })
}

// Replace updates the contents of the config map and secret volumes of a running pod. Files are
// replaced atomically. Mounts depend on the paths in fixed, by volume: these are never removed, and
// files among them are written in place.
func (v *Volumes) Replace(pod string, volumes []object.Volume, files map[string]map[string]string, fixed map[string][]string) error {
	for _, vol := range volumes {
		if len(vol.Sources()) == 0 {
			continue
		}
		dir, err := v.dir(pod, vol.Name)
		var of access
		if err == nil {
			of, err = accessOf(&vol)
		}
		if err == nil {
			err = writeFiles(dir, files[vol.Name], fixed[vol.Name], of)
		}
		if err != nil {
			return fmt.Errorf("volume %s: %w", vol.Name, err)
		}
	}
	return nil
}

// dir returns a volume's own directory.
func (v *Volumes) dir(pod, volume string) (string, error) {
	for _, s := range []string{pod, volume} {
		if s == "" || s == "." || s == ".." || strings.ContainsAny(s, "/\x00") {
			return "", object.Errorf(object.CodeInvalid, object.Ref{}, "%q is not a valid name of a directory", s)
		}
	}
	return filepath.Join(v.root, pod, volume), nil
}

func hostPath(path string, create bool) (string, error) {
	if !filepath.IsAbs(path) {
		return "", object.Errorf(object.CodeInvalid, object.Ref{}, "host_path %q is not absolute", path)
	}
	_, err := os.Stat(path)
	if create && errors.Is(err, fs.ErrNotExist) {
		if err = os.MkdirAll(path, 0o755); err == nil {
			err = access{mode: 0o755}.apply(path)
		}
	}
	if !create && errors.Is(err, fs.ErrNotExist) {
		return "", object.Errorf(object.CodeInvalid, object.Ref{}, "host_path %s does not exist on this node; create it, set create = true, or use an empty_dir", path)
	} else if err != nil {
		return "", object.Errorf(object.CodeInvalid, object.Ref{}, "host_path: %w", err)
	}
	return path, nil
}

// Paths returns what Prepare returned for the pod; false if something is missing, for example after
// a reboot, which clears memory.
func (v *Volumes) Paths(pod string, volumes []object.Volume) (map[string]string, bool) {
	paths := make(map[string]string, len(volumes))
	for _, vol := range volumes {
		path := vol.HostPath
		if path == "" {
			var err error
			if path, err = v.dir(pod, vol.Name); err != nil {
				return nil, false
			}
		}
		if _, err := os.Stat(path); err != nil {
			return nil, false
		}
		if (hasSecrets(&vol) || (vol.EmptyDir != nil && vol.EmptyDir.Memory)) && !isMount(path) {
			return nil, false
		}
		paths[vol.Name] = path
	}
	return paths, true
}

// tmpfs mounts a tmpfs at dir unless something is mounted there.
func tmpfs(dir string, size int64, of access) error {
	if isMount(dir) {
		return nil
	}
	options := fmt.Sprintf("mode=%04o,uid=%d,gid=%d", of.mode, of.uid, of.gid)
	if size > 0 {
		options += ",size=" + strconv.FormatInt(size, 10)
	}
	flags := uintptr(unix.MS_NOSUID | unix.MS_NODEV)
	// noswap keeps secrets off the disk; kernels before 6.4 do not support it.
	err := unix.Mount("tmpfs", dir, "tmpfs", flags, options+",noswap")
	if errors.Is(err, unix.EINVAL) {
		err = unix.Mount("tmpfs", dir, "tmpfs", flags, options)
	}
	if err != nil {
		return fmt.Errorf("cannot mount a tmpfs: %w", err)
	}
	return nil
}

// isMount reports whether path is on another file system than its parent.
func isMount(path string) bool {
	var a, b unix.Stat_t
	return unix.Lstat(path, &a) == nil && unix.Lstat(filepath.Dir(path), &b) == nil && a.Dev != b.Dev
}

// Remove unmounts and deletes the volumes of a pod; having none is no error.
func (v *Volumes) Remove(pod string) error {
	dir, err := v.dir(pod, "x")
	if err != nil {
		return err
	}
	dir = filepath.Dir(dir)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := UnmountAll(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// UnmountAll detaches every mount at or below a directory, such as the volumes that a killed node
// leaves in its data directory. A mount that is in use disappears with its last user.
func UnmountAll(dir string) error { return mounts.UnmountAll(dir) }

// Pods returns the sorted pods that have volumes here.
func (v *Volumes) Pods() ([]string, error) {
	entries, err := os.ReadDir(v.root)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		if e.IsDir() {
			out = append(out, e.Name())
		}
	}
	return out, nil
}

// Purge removes the volumes of every pod and the directory itself.
func (v *Volumes) Purge() error {
	if err := UnmountAll(v.root); err != nil {
		return err
	}
	return os.RemoveAll(v.root)
}
