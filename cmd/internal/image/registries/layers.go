package registries

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	godigest "github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Layers returns the digests of the uncompressed layers of an image, for the first of some platforms such as linux/amd64
// that it has.
func Layers(ctx context.Context, image string, platforms []string) ([]godigest.Digest, error) {
	ctx, cancel := context.WithTimeout(ctx, totalTimeout)
	defer cancel()
	transport := docker.DefaultHTTPTransport(nil)
	defer transport.CloseIdleConnections()
	var found source
	if answer := newAsker(transport, totalTimeout).digest(ctx, &http.Client{Transport: transport}, image, &found); answer.Digest == "" {
		return nil, errors.New(answer.Why)
	}
	variant := found.root
	if images.IsIndexType(variant.MediaType) {
		index, err := read[ocispec.Index](ctx, found, variant)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(index.Manifests, func(m ocispec.Descriptor) bool {
			return m.Platform == nil || slices.Contains(platforms, m.Platform.OS+"/"+m.Platform.Architecture)
		})
		if i < 0 {
			return nil, errors.New(image + " no longer supports its platform")
		}
		variant = index.Manifests[i]
	}
	manifest, err := read[ocispec.Manifest](ctx, found, variant)
	if err != nil {
		return nil, err
	}
	config, err := read[configDocument](ctx, found, manifest.Config)
	return config.RootFS.DiffIDs, err
}
