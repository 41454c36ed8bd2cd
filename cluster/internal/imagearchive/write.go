package imagearchive

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Open returns the images as an OCI archive that is compressed with zstd and has only some of their blobs.
func (a *Archive) Open(blobs []object.ImageBlob) io.ReadCloser {
	r, w := io.Pipe()
	go func() { w.CloseWithError(a.write(w, blobs)) }()
	return r
}

func (a *Archive) write(w io.Writer, blobs []object.ImageBlob) error {
	index := ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex}
	for _, image := range a.Images {
		for _, name := range image.Names() {
			index.Manifests = append(index.Manifests, ocispec.Descriptor{
				MediaType: image.Import.MediaType, Digest: digest.Digest(image.Digest), Size: int64(image.Import.Blobs[0].Size),
				Annotations: map[string]string{fullNameAnnotation: name},
			})
		}
	}
	text, err := json.Marshal(index)
	if err != nil {
		return err
	}
	compressed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		return err
	}
	out := tar.NewWriter(compressed)
	add := func(name string, size int64, content io.Reader) {
		if err == nil {
			err = out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: size})
		}
		if err == nil {
			_, err = io.Copy(out, content)
		}
	}
	const layout = `{"imageLayoutVersion":"` + ocispec.ImageLayoutVersion + `"}`
	add(ocispec.ImageLayoutFile, int64(len(layout)), strings.NewReader(layout))
	add(ocispec.ImageIndexFile, int64(len(text)), bytes.NewReader(text))
	for _, b := range blobs {
		if content := a.Blob(b.Digest); content != nil {
			add("blobs/"+strings.Replace(b.Digest, ":", "/", 1), content.Size(), content)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(out.Close(), compressed.Close())
}
