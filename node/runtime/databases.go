package runtime

import (
	"context"
	"strings"
	"time"

	ctdmount "github.com/containerd/containerd/v2/core/mount"

	"github.com/berthdev/berth/node/runtime/internal/sqlitefiles"
)

// Databases returns the paths of some SQLite files that a container has written to its own file system, which does not
// include its mounts. It finds none with a snapshotter that keeps the files on a block device.
func (r *Runtime) Databases(ctx context.Context, id string) ([]string, error) {
	m, err := r.running(id)
	if err != nil {
		return nil, err
	}
	layer := m.layer.Load()
	if layer == nil {
		if layer, err = r.findLayer(ctx, id); err != nil {
			return nil, r.unavailable(err)
		}
		m.layer.Store(layer)
	}
	if layer.dir == "" {
		return nil, nil
	}
	return sqlitefiles.Find(layer.dir, layer.created)
}

// writableLayer is the directory of the node to which a container writes.
type writableLayer struct {
	dir     string
	created time.Time
}

func (r *Runtime) findLayer(ctx context.Context, id string) (*writableLayer, error) {
	ctx = r.ns(ctx)
	store := r.client.SnapshotService(r.snapshotter)
	info, err := store.Stat(ctx, id)
	if err != nil {
		return nil, err
	}
	mounts, err := store.Mounts(ctx, id)
	return &writableLayer{dir: writableDirectory(mounts), created: info.Created}, err
}

func writableDirectory(mounts []ctdmount.Mount) string {
	for _, m := range mounts {
		if m.Type == "bind" {
			return m.Source
		}
		for _, option := range m.Options {
			if dir, found := strings.CutPrefix(option, "upperdir="); found {
				return dir
			}
		}
	}
	return ""
}
