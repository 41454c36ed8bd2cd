package runtime

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/pkg/archive/compression"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// containerd downloads no blob that it has, and no layer that it has unpacked. So a registry that merely names the
// digests of a private image would give access to it. Therefore a pull makes its registry deliver such content.

// largestDocument limits what is read of an index, manifest or configuration.
const largestDocument = 8 << 20

var errWrongContent = errors.New("its content does not match its manifest")

// foreignContent returns the digests that occur only in images which a namespace may not use. It leaves out the images
// from a repository to which the namespace has shown its access, and those that the namespace is still downloading.
func (r *Runtime) foreignContent(ctx context.Context, namespace, repository string) (map[digest.Digest]bool, error) {
	store := r.client.ContentStore()
	denied, foreign, read := map[digest.Digest]bool{}, map[digest.Digest]bool{}, map[digest.Digest]bool{}
	err := store.Walk(ctx, func(info content.Info) error {
		if mayUse(info, namespace) {
			return nil
		}
		denied[info.Digest] = true
		if by, from, _ := strings.Cut(info.Labels[labelPrivate], ","); by == namespace || from != "" && from == repository {
			return nil
		}
		return addContent(ctx, store, info.Digest, foreign, read)
	}, fmt.Sprintf("labels.%q", labelPrivate))
	if err != nil || len(foreign) == 0 {
		return nil, err
	}
	list, err := r.client.ImageService().List(ctx)
	if err != nil {
		return nil, err
	}
	for _, img := range list {
		if denied[img.Target.Digest] {
			continue
		}
		// Only the variant for this platform was verified. If it cannot be read, its layers stay foreign.
		manifest, _ := images.Manifest(ctx, store, img.Target, containerd.NewImage(r.client, img).Platform())
		diffs, _ := images.RootFS(ctx, store, manifest.Config)
		for _, layer := range manifest.Layers {
			delete(foreign, layer.Digest)
		}
		for _, diff := range withChains(diffs) {
			delete(foreign, diff)
		}
	}
	return foreign, nil
}

// addContent adds an index, manifest or configuration to a set, with all digests that it leads to on this node.
// It skips the documents in read.
func addContent(ctx context.Context, store content.Provider, blob digest.Digest, set, read map[digest.Digest]bool) error {
	if read[blob] || blob.Validate() != nil {
		return nil
	}
	set[blob], read[blob] = true, true
	data, err := store.ReaderAt(ctx, ocispec.Descriptor{Digest: blob})
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer data.Close()
	var doc struct {
		Manifests, Layers []ocispec.Descriptor
		Config            ocispec.Descriptor
		RootFS            ocispec.RootFS
	}
	text, err := io.ReadAll(io.LimitReader(content.NewReader(data), largestDocument))
	if err != nil {
		return err
	}
	_ = json.Unmarshal(text, &doc) // a malformed image of one namespace must not fail the pulls of the others
	for _, layer := range doc.Layers {
		set[layer.Digest] = true
	}
	for _, diff := range withChains(doc.RootFS.DiffIDs) {
		set[diff] = true
	}
	for _, child := range append(doc.Manifests, doc.Config) {
		if err := addContent(ctx, store, child.Digest, set, read); err != nil {
			return err
		}
	}
	return nil
}

// withChains returns the digests of decompressed layers together with the names of their snapshots.
func withChains(diffs []digest.Digest) []digest.Digest {
	return append(identity.ChainIDs(slices.Clone(diffs)), diffs...)
}

// verify downloads a blob without storing it, and compares it with its digest. For a layer, diff is the digest that it
// must have when it is decompressed.
func (p *pull) verify(ctx context.Context, desc ocispec.Descriptor, diff digest.Digest) error {
	blob, err := p.Fetch(ctx, desc)
	if err != nil {
		return err
	}
	defer blob.Close()
	packed := digest.Canonical.Digester()
	plain, err := compression.DecompressStream(io.TeeReader(blob, packed.Hash()))
	if err != nil {
		return err
	}
	defer plain.Close()
	unpacked, err := digest.FromReader(plain)
	if err == nil && (packed.Digest() != desc.Digest || diff != "" && unpacked != diff) {
		return fmt.Errorf("%w: blob %s", errWrongContent, desc.Digest)
	}
	return err
}
