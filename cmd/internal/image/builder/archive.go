package builder

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

var schemaVersion = specs.Versioned{SchemaVersion: 2}

// Open returns the image as an OCI archive, which the caller must close. Unless the image is compressed, the archive
// leaves out the layers in known, whose keys are digests. That does not change the digest of the image.
func (i *Image) Open(ctx context.Context, known map[string]object.ImageBlob) (io.ReadCloser, error) {
	a := &archive{image: i, known: map[string]object.ImageBlob{}, written: map[digest.Digest]bool{}, done: make(chan struct{})}
	for name, layer := range known {
		if layer.DiffID == name && !i.compress {
			a.known[name] = layer
		}
	}
	for _, v := range i.variants {
		if err := a.export(ctx, v); err != nil {
			a.discard()
			return nil, i.builder.explain(fmt.Errorf("cannot export the built image: %w", err))
		}
	}
	r, w := io.Pipe()
	a.PipeReader, a.out = r, tar.NewWriter(w)
	ctx, a.cancel = context.WithCancel(ctx)
	go func() {
		defer close(a.done)
		defer a.discard()
		w.CloseWithError(a.write(ctx))
	}()
	return a, nil
}

// archive is an OCI archive that is written while it is read.
type archive struct {
	*io.PipeReader
	image   *Image
	known   map[string]object.ImageBlob // only uncompressed layers
	sources []source

	out     *tar.Writer
	written map[digest.Digest]bool
	cancel  context.CancelFunc
	done    chan struct{}
}

// source is an exported variant.
type source struct {
	dir    directory
	files  exported
	config ocispec.Image
}

// Close returns when the temporary files are deleted.
func (a *archive) Close() error {
	a.cancel()
	err := a.PipeReader.Close()
	<-a.done
	return err
}

func (a *archive) discard() {
	for _, s := range a.sources {
		s.dir.discard()
	}
}

// export adds a variant to the sources.
func (a *archive) export(ctx context.Context, v variant) error {
	dir, err := newDirectory()
	if err != nil {
		return err
	}
	a.sources = append(a.sources, source{dir: dir})
	s := &a.sources[len(a.sources)-1]
	if s.files, err = a.image.builder.export(ctx, v.tag, dir, a.known); err != nil {
		return err
	}
	if s.config, err = readJSON[ocispec.Image](dir, s.files.Config); err != nil {
		return err
	}
	if got, want := len(s.files.Layers), len(s.config.RootFS.DiffIDs); got != want {
		return fmt.Errorf("it has %d layers, and its configuration lists %d", got, want)
	}
	// Some builders only warn if the base image is for another platform.
	if !v.accepts(s.config.Architecture) {
		return fmt.Errorf("it is for %s instead of %s; use a base image for that platform", s.config.OS+"/"+s.config.Architecture, v.platform)
	}
	return nil
}

func (a *archive) write(ctx context.Context) (err error) {
	index := ocispec.Index{Versioned: schemaVersion, MediaType: ocispec.MediaTypeImageIndex}
	for _, s := range a.sources {
		manifest, err := a.writeVariant(ctx, s)
		if err != nil {
			return err
		}
		manifest.Platform = &s.config.Platform
		index.Manifests = append(index.Manifests, manifest)
	}
	root := index.Manifests[0]
	if len(index.Manifests) > 1 {
		if root, err = a.writeDocument(index.MediaType, encode(index)); err != nil {
			return err
		}
	}
	root.Annotations = map[string]string{"io.containerd.image.name": a.image.ref, ocispec.AnnotationRefName: a.image.ref}
	index.Manifests = []ocispec.Descriptor{root}
	text := encode(index)
	if err := a.writeFile(ocispec.ImageIndexFile, int64(len(text)), bytes.NewReader(text)); err != nil {
		return err
	}
	const layout = `{"imageLayoutVersion":"` + ocispec.ImageLayoutVersion + `"}`
	if err := a.writeFile(ocispec.ImageLayoutFile, int64(len(layout)), strings.NewReader(layout)); err != nil {
		return err
	}
	return a.out.Close()
}

// writeVariant writes the blobs of one platform, and returns its manifest.
func (a *archive) writeVariant(ctx context.Context, s source) (ocispec.Descriptor, error) {
	manifest := ocispec.Manifest{Versioned: schemaVersion, MediaType: ocispec.MediaTypeImageManifest, Layers: []ocispec.Descriptor{}}
	config, err := s.dir.ReadFile(s.files.Config)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	if manifest.Config, err = a.writeDocument(ocispec.MediaTypeImageConfig, config); err != nil {
		return ocispec.Descriptor{}, err
	}
	for i, diffID := range s.config.RootFS.DiffIDs {
		layer, err := a.writeLayer(ctx, s.dir, s.files.Layers[i], diffID)
		if err != nil {
			return ocispec.Descriptor{}, fmt.Errorf("layer %d of the built image: %w", i+1, err)
		}
		manifest.Layers = append(manifest.Layers, layer)
	}
	return a.writeDocument(manifest.MediaType, encode(manifest))
}

func (a *archive) writeLayer(ctx context.Context, dir directory, name string, diffID digest.Digest) (ocispec.Descriptor, error) {
	d := ocispec.Descriptor{MediaType: ocispec.MediaTypeImageLayer, Digest: diffID}
	if layer, ok := a.known[diffID.String()]; ok {
		d.Size = int64(layer.Size)
		return d, nil
	}
	name, err := recompress(ctx, dir, name, a.image.compress)
	if err != nil {
		return d, err
	}
	f, err := dir.Open(name)
	if err != nil {
		return d, err
	}
	defer f.Close()
	if a.image.compress {
		d.MediaType = ocispec.MediaTypeImageLayerGzip
		if d.Digest, err = digest.FromReader(interruptible{ctx, f}); err != nil {
			return d, err
		}
	}
	if d.Size, err = f.Seek(0, io.SeekEnd); err != nil {
		return d, err
	}
	return d, a.writeBlob(d, interruptible{ctx, io.NewSectionReader(f, 0, d.Size)})
}

func (a *archive) writeDocument(mediaType string, text []byte) (ocispec.Descriptor, error) {
	d := ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(text), Size: int64(len(text))}
	return d, a.writeBlob(d, bytes.NewReader(text))
}

func (a *archive) writeBlob(d ocispec.Descriptor, content io.Reader) error {
	if a.written[d.Digest] {
		return nil
	}
	a.written[d.Digest] = true
	return a.writeFile(blobPath(d.Digest), d.Size, content)
}

func (a *archive) writeFile(name string, size int64, content io.Reader) error {
	if err := a.out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: size}); err != nil {
		return err
	}
	_, err := io.Copy(a.out, content)
	return err
}

func encode[T ocispec.Index | ocispec.Manifest](document T) []byte {
	text, _ := json.Marshal(document) // These types have only strings and numbers.
	return text
}
