package agent

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// mounts returns what the runtime mounts in a container: its volumes, and the files that the agent
// provides.
func (w *worker) mounts(c *object.Container, contents map[string]object.Revealed) ([]container.Mount, error) {
	files, err := w.files(contents)
	if err != nil {
		return nil, err
	}
	var out []container.Mount
	for _, m := range c.Mounts {
		if v := persistentVolume(w.pod, m.Volume); m.File != "" && m.FromVolume == "" && (v == nil || !v.Source.Remote) { // network storage may hang
			if _, err := os.Lstat(filepath.Join(w.paths[m.Volume], m.File)); err != nil {
				return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "container %s mounts file %q of volume %s, which does not exist", c.Name, m.File, m.Volume)
			}
		}
		mount, err := w.mount(m)
		if err == nil && m.FromVolume != "" {
			mount.Seed, err = w.seed(m, files[m.FromVolume])
		}
		if err != nil {
			return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "volume %s: %w", m.Volume, err)
		}
		out = append(out, mount)
	}
	if c.ImageVolumes != "" {
		mount, err := w.mount(object.Mount{Volume: c.ImageVolumes})
		if err != nil {
			return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "volume %s: %w", c.ImageVolumes, err)
		}
		mount.ImageVolumes = true
		out = append(out, mount)
	}
	if w.hasIdentity() {
		out = append(out, w.identityMount())
	}
	for _, f := range etcFiles {
		target := "/etc/" + f
		if !slices.ContainsFunc(c.Mounts, func(m object.Mount) bool { return m.Path == target || m.Path == "/etc" }) {
			out = append(out, container.Mount{Source: filepath.Join(w.etc, f), Target: target})
		}
	}
	return out, nil
}

// mount converts one mount block.
func (w *worker) mount(m object.Mount) (container.Mount, error) {
	v, persistent := w.volume(m.Volume), persistentVolume(w.pod, m.Volume) != nil
	ofNode := v.HostPath != "" && !persistent // see withData
	out := container.Mount{Source: w.paths[m.Volume], Target: m.Path, ReadOnly: m.ReadOnly, NoExec: m.NoExec}
	switch {
	case len(v.Sources()) > 0: // no container can write it, so it has no links
		out.Source, out.ReadOnly = filepath.Join(out.Source, m.Directory, m.File), true
		return out, nil
	case ofNode && m.File != "" && isSystemDirectory(v.HostPath):
		out.Source, out.Foreign = filepath.Join(out.Source, m.File), m.ReadOnly
		return out, nil
	}
	out.Subpath, out.Directory, out.FromImage = cmp.Or(m.Directory, m.File), m.Directory != "", m.FromImage
	out.Own, out.Foreign = persistent && m.File == "", ofNode && m.ReadOnly
	var err error
	out.Owner, out.Mode, err = ownerAndMode(&v)
	return out, err
}

func ownerAndMode(v *object.Volume) (container.IDs, uint32, error) {
	uid, gid, err := object.ParseOwner(v.Owner)
	user, _, grouped := strings.Cut(v.Owner, ":")
	return container.IDs{UID: uid, GID: gid, HasUID: user != "", HasGID: grouped}, uint32(v.Mode), err //nolint:gosec // four octal digits
}

// seed returns what a mount with from_volume copies, given the files of that volume.
func (w *worker) seed(m object.Mount, source map[string]string) (*container.Seed, error) {
	files := map[string]string{}
	if m.File != "" {
		content, ok := source[m.Origin().File]
		if !ok {
			return nil, fmt.Errorf("volume %s has no key %q", m.FromVolume, m.Origin().File)
		}
		files[path.Clean(m.File)] = content
	} else {
		for key, content := range source {
			files[path.Join(m.Directory, key)] = content
		}
	}
	from := w.volume(m.FromVolume)
	owner, mode, err := ownerAndMode(&from)
	return &container.Seed{Files: files, Owner: owner, Mode: cmp.Or(mode, 0o644)}, err
}

// volume returns the volume block of the pod with a name, or an empty one.
func (w *worker) volume(name string) object.Volume {
	for _, v := range w.pod.Spec.Pod.Volumes {
		if v.Name == name {
			return v
		}
	}
	return object.Volume{}
}

// isSystemDirectory reports whether a host_path belongs to the operating system. Links such as
// /etc/localtime are followed there, because a container that can write it controls the node anyway.
func isSystemDirectory(dir string) bool {
	dir = path.Clean(dir)
	return dir == "/" || slices.ContainsFunc([]string{"/dev/", "/etc/", "/proc/", "/sys/", "/usr/"}, func(system string) bool {
		return strings.HasPrefix(dir+"/", system) && !strings.HasPrefix(dir+"/", "/dev/shm/")
	})
}

// heldPaths returns, by volume, the paths in the pod's volumes that mounts depend on: those that are
// mounted by themselves, and the mount points of other mounts.
func (w *worker) heldPaths() map[string][]string {
	held := map[string][]string{}
	for _, r := range w.runners {
		targets := []string{object.IdentityDir}
		for _, m := range r.c.Mounts {
			targets = append(targets, path.Clean(m.Path))
		}
		for _, m := range r.c.Mounts {
			if own := cmp.Or(m.Directory, m.File); own != "" {
				held[m.Volume] = append(held[m.Volume], own)
			}
			for _, target := range targets {
				if below, ok := strings.CutPrefix(target, path.Clean(m.Path)+"/"); ok {
					held[m.Volume] = append(held[m.Volume], path.Join(m.Directory, below))
				}
			}
		}
	}
	return held
}
