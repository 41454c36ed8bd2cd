package object

import (
	"path"
	"slices"
	"strings"
)

// UnmountedPaths returns the VOLUME paths of an image that are neither at or below a mount path nor
// provided by the kernel. The result is clean and sorted.
func UnmountedPaths(declared, mounted []string) (out []string) {
	mounted = append(slices.Clip(mounted), "/dev", "/proc", "/sys")
	for _, dir := range declared {
		dir = path.Join("/", dir)
		if dir != "/" && !slices.ContainsFunc(mounted, func(m string) bool { return inside(dir, path.Clean(m)) }) {
			out = append(out, dir)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Unmounted returns the UnmountedPaths for the mounts of a container.
func (x *Container) Unmounted(declared []string) []string {
	var mounted []string
	for _, m := range x.Mounts {
		mounted = append(mounted, m.Path)
	}
	return UnmountedPaths(declared, mounted)
}

var flattenPath = strings.NewReplacer("/", "-", "-", "%2D", "%", "%25")

// ImageVolumeDirectory returns the directory of a volume in which image_volumes stores a clean VOLUME
// path. Nested paths get separate directories, so that an image can add or drop either of them.
// Stored data depends on these names.
func ImageVolumeDirectory(dir string) string {
	return "image-volumes/" + flattenPath.Replace(strings.TrimPrefix(dir, "/"))
}
