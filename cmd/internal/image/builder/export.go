package builder

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// exported names the files of an image for one platform. It has the form of an entry in Docker's manifest.json.
type exported struct {
	Config string
	// Layers may be compressed. Those that the cluster has must not be read.
	Layers []string
}

var errNotOneImage = errors.New("the builder did not export exactly one image")

// export writes an image of the builder's store into an empty directory.
func (b *Builder) export(ctx context.Context, tag string, dir directory, known map[string]object.ImageBlob) (exported, error) {
	if b.program == docker {
		if files, err := b.exportChanges(ctx, tag, dir, known); err == nil {
			return files, nil
		}
		return b.exportDocker(ctx, tag, dir, known)
	}
	if err := addPlaceholders(dir, known); err != nil {
		return exported{}, err
	}
	args := []string{"push", "--quiet", tag, "oci:" + dir.Name()}
	if b.program == podman { // Its remote client cannot push to a directory.
		args = []string{"save", "--quiet", "--format", "oci-dir", "--output", dir.Name(), tag}
	}
	if err := b.run(ctx, nil, args...); err != nil {
		return exported{}, err
	}
	index, err := readJSON[ocispec.Index](dir, ocispec.ImageIndexFile)
	if err != nil {
		return exported{}, err
	}
	if len(index.Manifests) != 1 {
		return exported{}, errNotOneImage
	}
	manifest, err := readJSON[ocispec.Manifest](dir, blobPath(index.Manifests[0].Digest))
	if err != nil {
		return exported{}, err
	}
	return filesIn(manifest), nil
}

func filesIn(manifest ocispec.Manifest) exported {
	out := exported{Config: blobPath(manifest.Config.Digest)}
	for _, layer := range manifest.Layers {
		out.Layers = append(out.Layers, blobPath(layer.Digest))
	}
	return out
}

// addPlaceholders creates an empty file for each known layer. Podman and Buildah do not read a layer from their
// store if the destination has a file with its digest.
func addPlaceholders(dir directory, known map[string]object.ImageBlob) error {
	for name := range known {
		if err := dir.store(blobPath(digest.Digest(name)), strings.NewReader("")); err != nil {
			return err
		}
	}
	return nil
}

// exportDocker unpacks the output of docker save, which has a manifest.json with every store and version.
func (b *Builder) exportDocker(ctx context.Context, tag string, dir directory, known map[string]object.ImageBlob) (exported, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return exported{}, err
	}
	saved := make(chan error, 1)
	go func() {
		defer w.Close()
		saved <- b.run(ctx, w, "save", tag)
	}()
	if err = dir.unpack(r, known); err == nil {
		_, err = io.Copy(io.Discard, r) // Padding may follow the end of the archive.
	}
	r.Close()
	if err := errors.Join(<-saved, err); err != nil {
		return exported{}, err
	}
	images, err := readJSON[[]exported](dir, "manifest.json")
	if err != nil {
		return exported{}, err
	}
	if len(images) != 1 {
		return exported{}, errNotOneImage
	}
	return images[0], nil
}
