package agent

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// mounts returns what the runtime mounts in a container: its volumes, and the files that the agent
// provides.
func (w *worker) mounts(c *object.Container) ([]container.Mount, error) {
	var out []container.Mount
	for _, m := range c.Mounts {
		source := w.paths[m.Volume]
		if m.File != "" {
			source = filepath.Join(source, m.File)
			if v := persistentVolume(w.pod, m.Volume); v != nil && v.Source.Remote {
				// network storage may hang
			} else if _, err := os.Stat(source); err != nil {
				return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "container %s mounts file %q of volume %s, which does not exist", c.Name, m.File, m.Volume)
			}
		}
		out = append(out, container.Mount{Source: source, Target: m.Path, ReadOnly: m.ReadOnly || given(w.pod.Spec.Pod.Volumes, m.Volume), Own: persistentVolume(w.pod, m.Volume) != nil && m.File == ""})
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

// given reports whether a volume is a config map or a secret, which containers must not write to.
func given(volumes []object.Volume, name string) bool {
	return slices.ContainsFunc(volumes, func(v object.Volume) bool {
		return v.Name == name && (v.ConfigMap != "" || v.Secret != "")
	})
}
