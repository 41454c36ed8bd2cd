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
		if len(v.Sources()) > 0 {
			files[v.Name] = map[string]string{}
		}
		for _, s := range v.Sources() {
			content, ok := contents[contentKey(s)]
			if !ok {
				return nil, notPinned(contentKey(s), "volume "+v.Name)
			}
			if err := addFiles(files[v.Name], s, content); err != nil {
				return nil, err
			}
		}
	}
	return files, nil
}

// addFiles adds the keys that a source selects to the files of a volume.
func addFiles(files map[string]string, s object.FileSource, content object.Revealed) error {
	for key, text := range content.Data {
		if path, selected := s.PathOf(key); selected {
			files[path] = text
		}
	}
	for key, value := range content.Binary {
		if path, selected := s.PathOf(key); selected {
			raw, err := value.Bytes()
			if err != nil {
				return object.Errorf(object.CodeInvalid, object.Ref{}, "%s, key %q: %w", contentKey(s), key, err)
			}
			files[path] = string(raw)
		}
	}
	return nil
}

// contentKey returns the "kind/name" of a source's config map or secret.
func contentKey(s object.FileSource) string {
	of := s.Ref("")
	return string(of.Kind) + "/" + of.Name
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
