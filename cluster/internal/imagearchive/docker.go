package imagearchive

import (
	"bytes"
	"encoding/json"

	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// The media types of Docker.
const (
	dockerIndex    = "application/vnd.docker.distribution.manifest.list.v2+json"
	dockerManifest = "application/vnd.docker.distribution.manifest.v2+json"
	dockerConfig   = "application/vnd.docker.container.image.v1+json"
	dockerLayer    = "application/vnd.docker.image.rootfs.diff.tar"
)

// dockerImage is an entry of manifest.json.
type dockerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// convertDocker creates the manifests that a Docker archive lacks, and returns them once for each name. They are
// the ones that containerd creates on an empty node, so that an image keeps the digest of an earlier import.
func (a *Archive) convertDocker(list ocispec.Descriptor) (out []ocispec.Descriptor, err error) {
	images, err := decode[[]dockerImage](a, list)
	if err != nil {
		return nil, err
	}
	blobs := 0
	for _, image := range images {
		if blobs += 2 + len(image.Layers); blobs > maxBlobs {
			return nil, errTooManyBlobs
		}
		manifest, err := a.addManifest(image)
		if err != nil {
			return nil, err
		}
		for _, tag := range image.RepoTags {
			manifest.Annotations = map[string]string{fullNameAnnotation: tag}
			out = append(out, manifest)
		}
	}
	return out, nil
}

func (a *Archive) addManifest(image dockerImage) (out ocispec.Descriptor, err error) {
	m := ocispec.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: dockerManifest}
	if m.Config, err = a.file(image.Config); err != nil {
		return out, err
	}
	m.Config.MediaType = dockerConfig
	for _, name := range image.Layers {
		layer, err := a.file(name)
		if err != nil {
			return out, err
		}
		plain, compression, err := decompress(a.Blob(layer.Digest.String()))
		if err != nil {
			return out, err
		}
		_ = plain.Close() // only its compression matters
		layer.MediaType = map[string]string{"": dockerLayer, "gzip": dockerLayer + ".gzip", "zstd": ocispec.MediaTypeImageLayerZstd}[compression]
		m.Layers = append(m.Layers, layer)
	}
	text, err := json.Marshal(m)
	if err != nil {
		return out, err
	}
	out, err = a.add(bytes.NewReader(text))
	out.MediaType = dockerManifest
	return out, err
}
