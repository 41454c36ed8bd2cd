package agent

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Contents of the volumes that are made from config maps and secrets.

// files returns the files of the config map and secret volumes, by volume.
func (w *worker) files(contents map[string]object.Revealed) (map[string]map[string]string, error) {
	files := map[string]map[string]string{}
	for _, v := range w.pod.Spec.Pod.Volumes {
		key := contentKey(&v)
		if key == "" {
			continue
		}
		content, ok := contents[key]
		if !ok {
			return nil, notPinned(key, "volume "+v.Name)
		}
		if len(content.Binary) == 0 {
			files[v.Name] = content.Data
			continue
		}
		all := make(map[string]string, len(content.Data)+len(content.Binary))
		maps.Copy(all, content.Data)
		for k, v := range content.Binary {
			raw, err := v.Bytes()
			if err != nil {
				return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "%s, key %q: %w", key, k, err)
			}
			all[k] = string(raw)
		}
		files[v.Name] = all
	}
	return files, nil
}

// contentKey returns the "kind/name" of the config map or secret that a volume shows; empty for
// other volumes.
func contentKey(v *object.Volume) string {
	switch {
	case v.ConfigMap != "":
		return "config_map/" + v.ConfigMap
	case v.Secret != "":
		return "secret/" + v.Secret
	}
	return ""
}

func notPinned(key, who string) error {
	kind, name, _ := strings.Cut(key, "/")
	return object.Errorf(object.CodeInvalid, object.Ref{}, "%s reads %s %q, but the pod's template has no version of it; does it exist?", who, strings.ReplaceAll(kind, "_", " "), name)
}

// checkMounts returns an error if a container mounts a volume, file or directory that does not exist.
func (w *worker) checkMounts(files map[string]map[string]string) error {
	for _, r := range w.runners {
		for _, m := range r.c.Mounts {
			m = m.Origin()
			i := slices.IndexFunc(w.pod.Spec.Pod.Volumes, func(v object.Volume) bool { return v.Name == m.Volume })
			if i < 0 {
				return object.Errorf(object.CodeInvalid, object.Ref{}, "container %s mounts volume %q, but the pod has no such volume", r.c.Name, m.Volume)
			}
			data, isContent := files[m.Volume]
			if m.Directory != "" && isContent && !slices.ContainsFunc(slices.Collect(maps.Keys(data)), func(k string) bool { return strings.HasPrefix(k, m.Directory+"/") }) {
				return object.Errorf(object.CodeInvalid, object.Ref{}, "container %s mounts directory %q of volume %s, which has no key below it", r.c.Name, m.Directory, m.Volume)
			}
			if _, ok := data[m.File]; m.File != "" && isContent && !ok {
				keys := slices.Sorted(maps.Keys(data))
				return object.Errorf(object.CodeInvalid, object.Ref{}, "container %s mounts file %q of volume %s, which only has: %s%s",
					r.c.Name, m.File, m.Volume, strings.Join(keys, ", "), cmp.Or(prefixed(" ", object.DidYouMean(m.File, keys)), ""))
			}
		}
	}
	return nil
}

func prefixed(p, s string) string {
	if s == "" {
		return ""
	}
	return p + s
}
