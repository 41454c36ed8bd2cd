package imagearchive

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/distribution/reference"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

func isIndex(mediaType string) bool {
	return mediaType == ocispec.MediaTypeImageIndex || mediaType == dockerIndex
}

func isAttestation(d ocispec.Descriptor) bool { return d.Platform != nil && d.Platform.OS == "unknown" }

// withoutAttestations returns the runnable part of an index, because BuildKit's attestations give each build another
// digest. An index whose entries are not all in the archive comes from a registry or a cluster, where it is known by
// its digest, and is returned unchanged.
func (a *Archive) withoutAttestations(root ocispec.Descriptor) (ocispec.Descriptor, error) {
	if !isIndex(root.MediaType) {
		return root, nil
	}
	index, err := decode[ocispec.Index](a, root)
	if err != nil {
		return root, err
	}
	partial := slices.ContainsFunc(index.Manifests, func(d ocispec.Descriptor) bool { return a.Blob(d.Digest.String()) == nil })
	if partial || !slices.ContainsFunc(index.Manifests, isAttestation) {
		return root, nil
	}
	runnable := slices.DeleteFunc(index.Manifests, isAttestation)
	if len(runnable) == 1 {
		return runnable[0], nil
	}
	text, err := json.Marshal(ocispec.Index{Versioned: index.Versioned, MediaType: root.MediaType, Manifests: runnable})
	if err != nil {
		return root, err
	}
	stripped, err := a.add(bytes.NewReader(text))
	stripped.MediaType = root.MediaType
	return stripped, err
}

// KeepIdentities gives an image the digest of the record that has its tag, if the two differ only in their index.
// Earlier releases have recorded indexes with attestations, and their clients still send them. The archive may then
// lack the index, so the records must have copies.
func (a *Archive) KeepIdentities(records []object.ImageRecordSpec) {
	for i := range a.Images {
		image := &a.Images[i]
		for _, r := range records {
			// A plan or a release prescribes the digest of a built image.
			sharesTag := slices.ContainsFunc(image.Import.Tags, func(tag string) bool { return !object.IsBuiltImage(tag) && slices.Contains(r.Import.Tags, tag) })
			if !sharesTag || !slices.Equal(runnableBlobs(r.Import), runnableBlobs(image.Import)) {
				continue
			}
			if !slices.ContainsFunc(a.Images, func(x object.ImageRecordSpec) bool { return x.Digest == r.Digest }) {
				image.Digest, image.Config = r.Digest, r.Config
				image.Import.MediaType, image.Import.Blobs = r.Import.MediaType, r.Import.Blobs
			}
			break
		}
	}
}

func runnableBlobs(image *object.ImageImport) []object.ImageBlob {
	if isIndex(image.MediaType) {
		return image.Blobs[1:]
	}
	return image.Blobs
}

// Only returns a view of the archive that has one of its images under a single name. It must not be closed.
func (a *Archive) Only(digest, name string) (*Archive, error) {
	i := slices.IndexFunc(a.Images, func(x object.ImageRecordSpec) bool { return x.Digest == digest })
	if i < 0 {
		return nil, fmt.Errorf("the archive has no image with the digest %s", digest)
	}
	full, err := reference.ParseDockerRef(name)
	if err != nil {
		return nil, err
	}
	view, image := *a, a.Images[i]
	image.Import = &object.ImageImport{Repository: full.Name(), Tags: []string{full.String()}, MediaType: image.Import.MediaType, Blobs: image.Import.Blobs}
	view.Images = []object.ImageRecordSpec{image}
	return &view, nil
}
