package builder

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/berthdev/berth/cmd/internal/image/registries"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Push uploads the image with a digest from a complete OCI archive to a registry, as REPOSITORY:TAG. It needs no builder.
func Push(ctx context.Context, archive io.Reader, digest, ref string) error {
	dir, err := newDirectory()
	if err != nil {
		return err
	}
	defer dir.discard()
	plain, _, err := decompress(interruptible{ctx, archive})
	if err != nil {
		return err
	}
	defer plain.Close()
	if err := dir.unpack(plain, nil); err != nil {
		return fmt.Errorf("cannot unpack the archive of %s: %w", ref, err)
	}
	index, err := readJSON[ocispec.Index](dir, ocispec.ImageIndexFile)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(index.Manifests, func(d ocispec.Descriptor) bool { return d.Digest.String() == digest })
	if i < 0 {
		return fmt.Errorf("the archive of %s has no image with the digest %s", ref, digest)
	}
	return registries.Push(ctx, ref, index.Manifests[i], dir.Name())
}
