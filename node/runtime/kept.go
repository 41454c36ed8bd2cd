package runtime

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/berthdev/berth/node/runtime/container"
)

// keptSuffix marks the name that keeps the copy of a pulled image. A later pull replaces the labels of the image's own
// name, but not of this one. No namespace can have parentheses in its name.
const keptSuffix = namespaceSeparator + "(kept)"

// DescribePulled lists the content that the node has pulled for a reference with a digest. It returns the error of an
// absent image unless the image came from that repository, and the namespace may use it.
func (r *Runtime) DescribePulled(ctx context.Context, namespace, ref string) (container.Content, error) {
	name, err := NormalizeImage(ref)
	if err != nil {
		return container.Content{}, err
	}
	ctx = r.ns(ctx)
	repository, wanted, _ := strings.Cut(name, "@")
	list, err := r.client.ImageService().List(ctx, fmt.Sprintf("target.digest==%q", wanted))
	if err != nil {
		return container.Content{}, r.unavailable(err)
	}
	at := slices.IndexFunc(list, func(img images.Image) bool { return isPulled(img, list) && provides(img, name, list) })
	if at < 0 {
		return container.Content{}, &container.ImageError{Ref: ref, Fault: container.ImageAbsent}
	}
	img := containerd.NewImage(r.client, list[at])
	if err := r.checkAccess(ctx, ref, img.Target().Digest, namespace); err != nil {
		return container.Content{}, err
	}
	out, err := r.describe(ctx, img)
	out.Repository = repository
	return out, err
}

// describe lists the blobs that an image needs on this node's platform.
func (r *Runtime) describe(ctx context.Context, img containerd.Image) (container.Content, error) {
	store := r.client.ContentStore()
	out := container.Content{MediaType: img.Target().MediaType, Unpacked: map[string]int64{}}
	config, err := img.Spec(ctx)
	if err != nil {
		return out, err
	}
	out.Volumes = slices.Collect(maps.Keys(config.Config.Volumes))
	variants, _ := images.Platforms(ctx, store, img.Target()) // they stay unknown if the index does not name them all
	for _, p := range variants {
		if p.OS != "unknown" { // an attestation
			out.Platforms = append(out.Platforms, p.OS+"/"+p.Architecture)
		}
	}

	var layers []ocispec.Descriptor
	note := images.HandlerFunc(func(_ context.Context, d ocispec.Descriptor) ([]ocispec.Descriptor, error) {
		if images.IsLayerType(d.MediaType) {
			layers = append(layers, d)
		}
		if b := (container.Blob{Digest: d.Digest.String(), Size: d.Size}); !slices.Contains(out.Blobs, b) {
			out.Blobs = append(out.Blobs, b)
		}
		return nil, nil
	})
	children := images.LimitManifests(images.FilterPlatforms(images.ChildrenHandler(store), img.Platform()), img.Platform(), 1)
	if err := images.Walk(ctx, images.Handlers(note, children), img.Target()); err != nil {
		return out, err
	}
	diffs := config.RootFS.DiffIDs
	if len(diffs) != len(layers) {
		return out, errWrongContent
	}
	for i, chain := range identity.ChainIDs(slices.Clone(diffs)) {
		// Another node would reuse its unpacked layers by these digests, whichever namespace they belong to.
		diff, err := images.GetDiffID(ctx, store, layers[i])
		if err != nil {
			return out, err
		}
		if diff != diffs[i] {
			return out, fmt.Errorf("%w: blob %s", errWrongContent, layers[i].Digest)
		}
		if usage, err := r.client.SnapshotService(r.snapshotter).Usage(ctx, chain.String()); err == nil {
			out.Unpacked[layers[i].Digest.String()] = usage.Size
		}
	}
	return out, nil
}
