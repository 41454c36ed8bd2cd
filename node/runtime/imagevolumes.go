package runtime

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/containers"
	ctdmount "github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/pkg/oci"
	"github.com/containerd/continuity/fs"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// rootDir is the container's root file system in the OCI bundle; relative sources of mounts refer
// to the bundle.
const rootDir = "rootfs"

// expandImageVolumes replaces the mount with ImageVolumes by the mounts that it stands for.
func expandImageVolumes(list []container.Mount, volumes map[string]struct{}) []container.Mount {
	i := slices.IndexFunc(list, func(m container.Mount) bool { return m.ImageVolumes })
	if i < 0 {
		return list
	}
	m, out := list[i], slices.Concat(list[:i], list[i+1:])
	var mounted []string
	for _, other := range out {
		mounted = append(mounted, other.Target)
	}
	m.ImageVolumes, m.Directory, m.FromImage = false, true, true
	for _, dir := range object.UnmountedPaths(slices.Collect(maps.Keys(volumes)), mounted) {
		m.Target, m.Subpath = dir, object.ImageVolumeDirectory(dir)
		out = append(out, m)
	}
	return out
}

// withImageVolumes makes the directories that an image declares with VOLUME writable in a container
// with a read-only root, as Docker and Kubernetes do. Each is bind-mounted onto itself: it keeps
// the image's content and owners, and its data is lost with the container. Directories at or below
// other mounts are left alone.
func withImageVolumes(volumes map[string]struct{}) oci.SpecOpts {
	return func(ctx context.Context, client oci.Client, c *containers.Container, s *oci.Spec) error {
		var missing []string
		for _, dir := range slices.Sorted(maps.Keys(volumes)) {
			dir = path.Clean("/" + dir)
			if dir != "/" && !slices.ContainsFunc(s.Mounts, func(m specs.Mount) bool { return within(dir, m.Destination) }) {
				missing = append(missing, dir)
			}
		}
		if len(missing) == 0 {
			return nil
		}
		layers, err := client.SnapshotService(c.Snapshotter).Mounts(ctx, c.SnapshotKey)
		if err != nil {
			return err
		}
		err = ctdmount.WithTempMount(ctx, layers, func(root string) error {
			for _, dir := range missing {
				real, err := fs.RootPath(root, dir) // resolves links inside the image
				if err == nil {
					err = os.MkdirAll(real, 0o755)
				}
				if err != nil {
					return fmt.Errorf("volume %s of the image: %w", dir, err)
				}
				source := filepath.Join(rootDir, strings.TrimPrefix(real, root))
				s.Mounts = append(s.Mounts, specs.Mount{Destination: dir, Type: "bind", Source: source, Options: []string{"rbind", "rprivate", "rw"}})
			}
			return nil
		})
		shallowFirst(s.Mounts)
		return err
	}
}

// within reports whether p is dir or a path below it.
func within(p, dir string) bool {
	return p == dir || strings.HasPrefix(p, strings.TrimSuffix(dir, "/")+"/")
}

// shallowFirst sorts mounts so that none hides another.
func shallowFirst(list []specs.Mount) {
	slices.SortStableFunc(list, func(a, b specs.Mount) int {
		return cmp.Compare(strings.Count(a.Destination, "/"), strings.Count(b.Destination, "/"))
	})
}
