package object

import (
	"path"
	"slices"
	"strings"
)

// sharedPaths are directories of a node that several programs write anyway, or that hold
// its configuration and devices.
var sharedPaths = []string{"/dev", "/proc", "/sys", "/run", "/var/run", "/var/log", "/etc"}

// fileEnds are ends of names that directories do not have: a host_path can be a file.
var fileEnds = []string{".conf", ".cfg", ".crt", ".env", ".ini", ".json", ".key", ".pem", ".sock", ".toml", ".txt", ".yaml", ".yml"}

// WritesDirectories returns the directories of its node that a pod writes and that are not
// meant to be shared, each in its shortest spelling.
func (t *PodTemplate) WritesDirectories() []string {
	var out []string
	for i := range t.Volumes {
		v := &t.Volumes[i]
		if v.HostPath == "" || v.Shared {
			continue
		}
		clean := path.Clean(v.HostPath)
		if clean == "/" || slices.Contains(out, clean) || slices.Contains(fileEnds, path.Ext(clean)) ||
			slices.ContainsFunc(sharedPaths, func(p string) bool { return inside(clean, p) }) {
			continue
		}
		for _, list := range [][]Container{t.Init, t.Containers} {
			if slices.ContainsFunc(list, func(c Container) bool {
				return slices.ContainsFunc(c.Mounts, func(m Mount) bool { return m.Volume == v.Name && !m.ReadOnly })
			}) {
				out = append(out, clean)
				break
			}
		}
	}
	return out
}

// inside reports whether a directory is another one, or lies in it.
func inside(dir, other string) bool {
	rest, ok := strings.CutPrefix(dir, other)
	return ok && (rest == "" || rest[0] == '/')
}

// SameDirectory returns the first directory that is one of the others, lies in one of them
// or has one in it; "" if there is none.
func SameDirectory(dirs, others []string) string {
	for _, d := range dirs {
		if slices.ContainsFunc(others, func(o string) bool { return inside(d, o) || inside(o, d) }) {
			return d
		}
	}
	return ""
}

// AloneIn returns the first directory of its node, or volume, that each pod of the workload has
// alone: the only pod, or each of several that had one when the rollout was last stable; ""
// without one, and without a rollout. Two databases on one directory destroy it.
func AloneIn(w Workload) string {
	r, ok := w.Rollout()
	want, _ := w.Pods()
	if !ok || w.PerNode() || w.Ref().Kind == KindStatefulSet || want != 1 && r.Status.Alone == 0 {
		return ""
	}
	if dirs := w.Template().WritesDirectories(); len(dirs) > 0 {
		return dirs[0]
	}
	for _, v := range w.Template().Persistent() {
		if !v.ReadOnly && r.Status.Alone > 0 { // its controller knows that the volume is not shared
			return v.Ref("").Address()
		}
	}
	return ""
}

// StopsFirst reports whether a pod of the workload has to end before the next one starts
// in its place: with strategy = "recreate"; and where it has a directory alone, which is
// returned. A blue-green update runs both versions at once, and so stops nothing first.
func StopsFirst(w Workload) (dir string, stops bool) {
	r, ok := w.Rollout()
	switch {
	case !ok || r.Update.Strategy == "blue_green":
		return "", false
	case r.Update.Strategy == "recreate":
		return "", true
	}
	dir = AloneIn(w)
	return dir, dir != ""
}
