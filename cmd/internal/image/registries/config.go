package registries

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/remotes"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	configTakes = 10 * time.Second
	maxDocument = 4 << 20
)

// source is a resolved image in its registry.
type source struct {
	resolver remotes.Resolver
	name     string
	root     ocispec.Descriptor
}

// configDocument is the configuration of an image. OnBuild is an extension by Docker, which ocispec.Image lacks.
type configDocument struct {
	ocispec.Platform
	Config Defaults       `json:"config"`
	RootFS ocispec.RootFS `json:"rootfs"`
}

// Defaults are the settings that an image passes on to its containers, and to the images that are built on it.
type Defaults struct {
	Volumes, ExposedPorts map[string]struct{}
	Entrypoint, OnBuild   []string
	WorkingDir            string
}

// config returns the platforms of the image and the VOLUME paths of its first variant for Linux, or nil if they cannot be read.
// It also returns the defaults of that variant.
func (s source) config(ctx context.Context) (*object.ImageConfig, Defaults) {
	var out object.ImageConfig
	variant := s.root
	if images.IsIndexType(variant.MediaType) {
		index, err := read[ocispec.Index](ctx, s, s.root)
		if err != nil {
			return nil, Defaults{}
		}
		for _, m := range slices.Backward(index.Manifests) {
			if m.Platform == nil { // it may be for any platform
				return nil, Defaults{}
			}
			if m.Platform.OS != "unknown" { // attestations
				out.Add(m.Platform.OS, m.Platform.Architecture, slices.Values([]string{}))
			}
			if m.Platform.OS == "linux" {
				variant = m
			}
		}
		if variant.Platform == nil {
			return &out, Defaults{}
		}
	}
	manifest, err := read[ocispec.Manifest](ctx, s, variant)
	if err != nil {
		return nil, Defaults{}
	}
	config, err := read[configDocument](ctx, s, manifest.Config)
	if err != nil {
		return nil, Defaults{}
	}
	if variant.Platform != nil { // nodes choose a variant by the index
		config.Platform = *variant.Platform
	}
	out.Add(config.OS, config.Architecture, maps.Keys(config.Config.Volumes))
	return &out, config.Config
}

// read downloads and verifies a JSON document of an image.
func read[T ocispec.Index | ocispec.Manifest | configDocument](ctx context.Context, s source, d ocispec.Descriptor) (out T, err error) {
	if err := d.Digest.Validate(); err != nil {
		return out, err
	}
	fetcher, err := s.resolver.Fetcher(ctx, s.name)
	if err != nil {
		return out, err
	}
	d.URLs = nil // only the registry is asked
	r, err := fetcher.Fetch(ctx, d)
	if err != nil {
		return out, err
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, maxDocument))
	if err != nil {
		return out, err
	}
	if d.Digest.Algorithm().FromBytes(text) != d.Digest {
		return out, fmt.Errorf("the registry sent other content for %s", d.Digest)
	}
	err = json.Unmarshal(text, &out)
	return out, err
}
