package apply

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// unusedImageTime is how long a removal waits for the copies of images that no workload runs. The masters copy those
// that a rollback needs, but not those that have been unused for long.
const unusedImageTime = time.Minute

// awaitImages waits until the masters have copied the imported images that only a drained node has.
func (r *run) awaitImages(ctx context.Context, node string) error {
	began := time.Now()
	return r.await(ctx, func(ctx context.Context) (waits []string, _ error) {
		images, err := r.api.imagesOnlyOn(ctx, node)
		if err != nil || len(images) == 0 {
			return nil, err
		}
		used, err := r.api.usedDigests(ctx)
		for _, image := range images {
			if used[image.Digest] || time.Since(began) < unusedImageTime {
				waits = append(waits, "no other node has a copy of the image "+image.Names()[0])
			}
		}
		return waits, err
	})
}

// imagesOnlyOn returns the imported images that a node has and all remaining nodes lack, unless no node remains.
func (a *api) imagesOnlyOn(ctx context.Context, node string) (images []object.ImageRecordSpec, _ error) {
	nodes, err := list[*object.Node](ctx, a, object.KindNode, client.ListOptions{})
	if err != nil {
		return nil, err
	}
	remaining := slices.DeleteFunc(nodes, func(n *object.Node) bool {
		return n.Name == node || n.Spec.Drain || n.Status.Condition != object.NodeReady
	})
	if len(remaining) == 0 {
		return nil, nil
	}
	records, err := list[*object.ImageRecord](ctx, a, object.KindImageRecord, client.ListOptions{})
	for _, record := range records {
		imported := record.Spec.Import
		if imported == nil || !slices.Contains(imported.Nodes, node) {
			continue
		}
		if !slices.ContainsFunc(remaining, func(n *object.Node) bool { return slices.Contains(imported.Nodes, n.Name) }) {
			images = append(images, record.Spec)
		}
	}
	return images, err
}

// usedDigests returns the digests to which the images of workloads are pinned.
func (a *api) usedDigests(ctx context.Context) (map[string]bool, error) {
	used := map[string]bool{}
	for _, kind := range []object.Kind{object.KindDeployment, object.KindStatefulSet, object.KindDaemonSet, object.KindJob} {
		workloads, err := list[object.Workload](ctx, a, kind, client.ListOptions{})
		if err != nil {
			return nil, err
		}
		for _, w := range workloads {
			for _, image := range object.ImagesOf(w) {
				_, digest, _ := strings.Cut(image, "@")
				used[digest] = true
			}
		}
	}
	return used, nil
}
