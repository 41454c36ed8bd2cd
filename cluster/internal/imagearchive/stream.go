package imagearchive

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Stream writes a recorded image as an uncompressed OCI archive. copyBlob is called for the blobs in the order of the
// record.
func Stream(w io.Writer, image object.ImageRecordSpec, copyBlob func(io.Writer, object.ImageBlob) error) error {
	return streamLayout(w, []object.ImageRecordSpec{image}, image.Import.Blobs, copyBlob)
}

// streamLayout writes images with some of their blobs. The index comes last, so that no program accepts an archive that
// was cut off.
func streamLayout(w io.Writer, images []object.ImageRecordSpec, blobs []object.ImageBlob, copyBlob func(io.Writer, object.ImageBlob) error) error {
	out := tar.NewWriter(w)
	if err := streamJSON(out, ocispec.ImageLayoutFile, ocispec.ImageLayout{Version: ocispec.ImageLayoutVersion}); err != nil {
		return err
	}
	for _, b := range blobs {
		name := "blobs/" + strings.Replace(b.Digest, ":", "/", 1)
		if err := out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(b.Size)}); err != nil {
			return err
		}
		if err := copyBlob(out, b); err != nil {
			return err
		}
	}
	index := ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex}
	for _, image := range images {
		for _, name := range image.Names() {
			index.Manifests = append(index.Manifests, ocispec.Descriptor{
				MediaType: image.Import.MediaType, Digest: digest.Digest(image.Digest), Size: int64(image.Import.Blobs[0].Size),
				Annotations: map[string]string{fullNameAnnotation: name, ocispec.AnnotationRefName: name},
			})
		}
	}
	if err := streamJSON(out, ocispec.ImageIndexFile, index); err != nil {
		return err
	}
	return out.Close()
}

func streamJSON[T ocispec.ImageLayout | ocispec.Index](out *tar.Writer, name string, document T) error {
	text, err := json.Marshal(document)
	if err != nil {
		return err
	}
	if err := out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(text))}); err != nil {
		return err
	}
	_, err = out.Write(text)
	return err
}

// Unstream returns the concatenated blobs of an archive that Stream has written. It does not verify them.
func Unstream(archive io.Reader) io.Reader { return &streamedBlobs{entries: tar.NewReader(archive)} }

type streamedBlobs struct {
	entries *tar.Reader
	inBlob  bool
}

func (s *streamedBlobs) Read(p []byte) (int, error) {
	for !s.inBlob {
		h, err := s.entries.Next()
		if err != nil {
			return 0, err
		}
		s.inBlob = strings.HasPrefix(h.Name, "blobs/")
	}
	n, err := s.entries.Read(p)
	if errors.Is(err, io.EOF) {
		s.inBlob = false
		return n, nil
	}
	return n, err
}
