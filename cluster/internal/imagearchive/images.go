package imagearchive

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// fullNameAnnotation has the name of an image where the standard annotation has only its tag.
const fullNameAnnotation = "io.containerd.image.name"

// onlyTag matches names that can only be a tag: versions and latest.
var onlyTag = regexp.MustCompile(`^(latest|v?[0-9]+(\.[0-9]+)*([-_.][0-9A-Za-z_.-]*)?)$`)

var (
	errMissing      = errors.New("is missing")
	errTooManyBlobs = fmt.Errorf("its images have more than %d layers, manifests and names", maxBlobs)
)

// finder follows the references between the blobs of an archive.
type finder struct {
	*Archive
	known    map[string]object.ImageBlob
	verified map[string]object.ImageBlob          // layers of the archive
	stripped map[digest.Digest]ocispec.Descriptor // see identify
	visited  int
	unpacked int64
}

// findImages returns the named images of an archive.
func findImages(a *Archive, known map[string]object.ImageBlob) (out []object.ImageRecordSpec, err error) {
	roots, err := a.roots()
	if err != nil {
		return nil, err
	}
	if len(roots) > maxBlobs {
		return nil, errTooManyBlobs
	}
	f := finder{Archive: a, known: known, verified: map[string]object.ImageBlob{}, stripped: map[digest.Digest]ocispec.Descriptor{}}
	unnamed, taken := errors.New("none of its images has a name"), map[string]bool{}
	for _, root := range slices.Backward(roots) { // the last image with a name gets it
		name := cmp.Or(root.Annotations[fullNameAnnotation], root.Annotations[ocispec.AnnotationRefName])
		if onlyTag.MatchString(name) {
			unnamed, name = fmt.Errorf("its image has the tag %.100s, but no name", name), ""
		}
		if name == "" {
			continue
		}
		full, err := reference.ParseDockerRef(name)
		if err != nil {
			return nil, fmt.Errorf("%.200q is not the name of an image", name)
		}
		if taken[full.String()] {
			continue
		}
		taken[full.String()] = true
		_, tagged := full.(reference.Tagged)
		if tagged { // a name with a digest must keep it
			if root, err = f.identify(root); err != nil {
				return nil, fmt.Errorf("image %s: %w", full, err)
			}
		}
		i := slices.IndexFunc(out, func(x object.ImageRecordSpec) bool { return x.Digest == root.Digest.String() })
		if i < 0 {
			image := object.ImageRecordSpec{Digest: root.Digest.String(), Import: &object.ImageImport{Repository: full.Name(), MediaType: root.MediaType}}
			if err := f.visit(&image, root); err != nil {
				return nil, fmt.Errorf("image %s: %w", full, err)
			}
			i, out = len(out), append(out, image)
		}
		if tagged {
			out[i].Import.Tags = sortedSet(append(out[i].Import.Tags, full.String()))
		}
	}
	if len(out) == 0 {
		return nil, unnamed
	}
	return out, nil
}

// identify returns the root by which an image is known. It reads each index once, however many names it has.
func (f *finder) identify(root ocispec.Descriptor) (stripped ocispec.Descriptor, err error) {
	stripped, known := f.stripped[root.Digest]
	if !known {
		stripped, err = f.withoutAttestations(root)
		f.stripped[root.Digest] = stripped
	}
	return stripped, err
}

// roots returns the entries of the archive's index.
func (a *Archive) roots() ([]ocispec.Descriptor, error) {
	if d, err := a.file(ocispec.ImageIndexFile); err == nil {
		index, err := decode[ocispec.Index](a, d)
		return index.Manifests, err
	}
	if d, err := a.file("manifest.json"); err == nil {
		return a.convertDocker(d)
	}
	if len(a.files) == 0 {
		return nil, errors.New("it is empty")
	}
	return nil, errors.New("it has neither index.json nor manifest.json, so it is incomplete or not an image")
}

// visit adds an index or a manifest to an image, with all that it refers to.
func (f *finder) visit(image *object.ImageRecordSpec, d ocispec.Descriptor) error {
	if f.visited++; f.visited > maxBlobs {
		return errTooManyBlobs
	}
	switch d.MediaType {
	case ocispec.MediaTypeImageManifest, dockerManifest:
		return f.visitManifest(image, d)
	case ocispec.MediaTypeImageIndex, dockerIndex:
		return f.visitIndex(image, d)
	}
	return fmt.Errorf("its media type %.100q is not that of a container image", d.MediaType)
}

// visitIndex adds the variants that are complete. Docker saves an index with only the platforms that it has pulled.
func (f *finder) visitIndex(image *object.ImageRecordSpec, d ocispec.Descriptor) error {
	index, err := decode[ocispec.Index](f.Archive, d)
	if err != nil {
		return err
	}
	addBlobs(image, blobOf(d))
	complete, missing := false, fmt.Errorf("a variant for Linux %w", errMissing)
	for _, variant := range index.Manifests {
		if variant.Platform != nil && variant.Platform.OS != "linux" { // attestations have the platform "unknown"
			continue
		}
		if err := f.visit(image, variant); errors.Is(err, errMissing) {
			missing = err
		} else if err != nil {
			return err
		} else {
			complete = true
		}
	}
	if !complete {
		return missing
	}
	return nil
}

func (f *finder) visitManifest(image *object.ImageRecordSpec, d ocispec.Descriptor) error {
	manifest, err := decode[ocispec.Manifest](f.Archive, d)
	if err != nil {
		return err
	}
	config, err := decode[ocispec.Image](f.Archive, manifest.Config)
	if err != nil {
		return err
	}
	if f.visited += 1 + len(manifest.Layers); f.visited > maxBlobs {
		return errTooManyBlobs
	}
	if len(config.RootFS.DiffIDs) != len(manifest.Layers) {
		return fmt.Errorf("it has %d layers, and its configuration lists %d", len(manifest.Layers), len(config.RootFS.DiffIDs))
	}
	blobs := []object.ImageBlob{blobOf(d), blobOf(manifest.Config)}
	for i, want := range manifest.Layers {
		layer, err := f.layer(want.Digest.String())
		if err != nil {
			return fmt.Errorf("layer %d %w", i+1, err)
		}
		// containerd trusts the configuration if it has unpacked such a layer before, perhaps for another namespace.
		if layer.DiffID != config.RootFS.DiffIDs[i].String() || layer.Size != object.Bytes(want.Size) {
			return fmt.Errorf("layer %d is damaged: it does not match the image's configuration", i+1)
		}
		blobs = append(blobs, layer)
	}
	addBlobs(image, blobs...)
	if d.Platform != nil && d.Digest.String() != image.Digest { // nodes choose a variant by the index
		config.Platform = *d.Platform
	}
	image.Config.Add(config.OS, config.Architecture, maps.Keys(config.Config.Volumes))
	return nil
}

// layer returns a layer with the digest of its uncompressed content.
func (f *finder) layer(name string) (object.ImageBlob, error) {
	if b := cmp.Or(f.known[name], f.verified[name]); b.DiffID != "" {
		return b, nil
	}
	content := f.Blob(name)
	if content == nil {
		return object.ImageBlob{}, errMissing
	}
	b := object.ImageBlob{Digest: name, Size: object.Bytes(content.Size()), DiffID: name, Unpacked: object.Bytes(content.Size())}
	plain, compression, err := decompress(content)
	if err != nil {
		return b, fmt.Errorf("is damaged: %w", err)
	}
	defer plain.Close()
	if compression != "" {
		sum := digest.SHA256.Digester()
		n, err := io.Copy(sum.Hash(), io.LimitReader(plain, maxBytes-f.unpacked+1))
		if f.unpacked += n; f.unpacked > maxBytes {
			err = errTooLarge
		}
		if err != nil {
			return b, fmt.Errorf("cannot be unpacked: %w", err)
		}
		b.DiffID, b.Unpacked = sum.Digest().String(), object.Bytes(n)
	}
	f.verified[name] = b
	return b, nil
}

// decode reads a JSON document of an archive.
func decode[T ocispec.Index | ocispec.Manifest | ocispec.Image | []dockerImage](a *Archive, d ocispec.Descriptor) (out T, err error) {
	content := a.Blob(d.Digest.String())
	switch {
	case content == nil:
		return out, fmt.Errorf("the blob %.80q %w", d.Digest, errMissing)
	case content.Size() != d.Size:
		return out, fmt.Errorf("the blob %s has %d bytes instead of %d", d.Digest, content.Size(), d.Size)
	case d.Size > maxDocument:
		return out, fmt.Errorf("a manifest or configuration has more than %d MiB", maxDocument>>20)
	}
	if err := json.NewDecoder(content).Decode(&out); err != nil {
		return out, fmt.Errorf("a manifest or configuration is damaged: %w", err)
	}
	return out, nil
}

func blobOf(d ocispec.Descriptor) object.ImageBlob {
	return object.ImageBlob{Digest: d.Digest.String(), Size: object.Bytes(d.Size)}
}

func addBlobs(image *object.ImageRecordSpec, blobs ...object.ImageBlob) {
	for _, b := range blobs {
		if !slices.Contains(image.Import.Blobs, b) {
			image.Import.Blobs = append(image.Import.Blobs, b)
		}
	}
}

func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}
