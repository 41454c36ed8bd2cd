// Package imagearchive reads Docker and OCI image archives from a stream, verifies them, and writes them as OCI
// archives. An archive may leave out layers that its reader has already. Layers are never held in memory or
// compressed again, so an archive has the same digests wherever it is read.
package imagearchive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	_ "crypto/sha256"
)

// for package digest

// Limits of an archive.
const (
	maxFiles    = 10_000
	maxName     = 1000
	maxBytes    = 64 << 30 // of its files, and of their uncompressed content
	maxDocument = 4 << 20  // of an index, a manifest or a configuration
	maxBlobs    = 2000     // that all images refer to
	maxWindow   = 128 << 20
)

// Options configure Read. All are optional.
type Options struct {
	// Dir is the directory for a temporary file.
	Dir string
	// Known are layers that the archive may leave out, by digest.
	Known map[string]object.ImageBlob
	// Admit may refuse to store a further file of a size.
	Admit func(object.Bytes) error
}

// Archive is a verified archive. Its methods can be called concurrently.
type Archive struct {
	// Images are those that have a name, without a namespace.
	Images []object.ImageRecordSpec

	spool *os.File
	size  int64
	blobs map[string]extent // by digest
	files map[string]string // digests by path
	links map[string]string // targets by path
}

// extent is where a blob is in the temporary file.
type extent struct{ offset, size int64 }

// Read reads a tar archive, which may be compressed with gzip or zstd. The caller must close the result.
func Read(r io.Reader, o Options) (*Archive, error) {
	f, err := os.CreateTemp(o.Dir, "berth-image-*")
	if err != nil {
		return nil, explain(err)
	}
	_ = os.Remove(f.Name()) // so that a crash leaves nothing behind; Windows refuses, and Close tries again
	a := &Archive{spool: f, blobs: map[string]extent{}, files: map[string]string{}, links: map[string]string{}}
	if err = a.receive(r, o.Admit); err == nil {
		a.Images, err = findImages(a, o.Known)
	}
	if err != nil {
		a.Close()
		return nil, explain(err)
	}
	return a, nil
}

// explain adds the remedy to an error of Read.
func explain(err error) error {
	if e, ok := errors.AsType[*object.Error](err); ok {
		return e
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op != "read" {
		return &object.Error{Code: object.CodeTooLarge, Message: fmt.Sprintf("the archive cannot be stored in %s: %v", filepath.Dir(e.Path), e.Err), Hint: "That directory needs free space for the whole archive."}
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("it ends too early")
	case errors.Is(err, tar.ErrHeader):
		err = errors.New("it is damaged, or is not a tar file (plain, gzip or zstd)")
	}
	return &object.Error{Code: object.CodeInvalid, Message: "the image archive cannot be imported: " + err.Error(),
		Hint: "Write it again, with docker save NAME:TAG or skopeo copy … oci-archive:FILE:NAME:TAG."}
}

// Close deletes the temporary file.
func (a *Archive) Close() {
	_, _ = a.spool.Close(), os.Remove(a.spool.Name()) // it is usually removed already
}

// Blob returns the content of a blob, or nil if the archive leaves it out.
func (a *Archive) Blob(digest string) *io.SectionReader {
	if at, ok := a.blobs[digest]; ok {
		return io.NewSectionReader(a.spool, at.offset, at.size)
	}
	return nil
}

// Blobs returns the blobs of all images, each once.
func (a *Archive) Blobs() (out []object.ImageBlob) {
	for _, image := range a.Images {
		out = append(out, image.Import.Blobs...)
	}
	slices.SortFunc(out, func(x, y object.ImageBlob) int { return cmp.Compare(x.Digest, y.Digest) })
	return slices.Compact(out)
}

// namedByDigest matches the paths that say what their content must be.
var namedByDigest = regexp.MustCompile(`^(?:blobs/sha256/([0-9a-f]+)|([0-9a-f]{64})\.json)$`)

// receive copies the files of an archive into the temporary file.
func (a *Archive) receive(r io.Reader, admit func(object.Bytes) error) error {
	plain, _, err := decompress(r)
	if err != nil {
		return err
	}
	defer plain.Close()
	entries := tar.NewReader(plain)
	for range maxFiles {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, io.LimitReader(plain, maxDocument)) // the checksum of the compression comes last
			return err
		}
		if err != nil {
			return err
		}
		switch name := path.Clean(h.Name); {
		case len(h.Name)+len(h.Linkname) > maxName:
			err = fmt.Errorf("it has a path of more than %d bytes", maxName)
		case h.Typeflag == tar.TypeSymlink:
			a.links[name] = path.Join(path.Dir(name), h.Linkname)
		case h.Typeflag == tar.TypeLink:
			a.links[name] = path.Clean(h.Linkname)
		case h.Size > maxBytes-a.size:
			err = errTooLarge
		case h.Size > 0:
			if admit != nil {
				err = admit(object.Bytes(h.Size))
			}
			if err == nil {
				err = a.addFile(name, entries)
			}
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("it has more than %d files, so it is probably a file system and not an image", maxFiles)
}

var errTooLarge = fmt.Errorf("its content has more than %d GiB", maxBytes>>30)

func (a *Archive) addFile(name string, content io.Reader) error {
	d, err := a.add(content)
	if err != nil {
		return err
	}
	if m := namedByDigest.FindStringSubmatch(name); m != nil && m[1]+m[2] != d.Digest.Encoded() {
		return fmt.Errorf("its file %s is damaged", name)
	}
	a.files[name] = d.Digest.String()
	return nil
}

// add appends a blob to the temporary file.
func (a *Archive) add(content io.Reader) (ocispec.Descriptor, error) {
	sum := digest.SHA256.Digester()
	size, err := io.Copy(io.MultiWriter(a.spool, sum.Hash()), content)
	a.blobs[sum.Digest().String()] = extent{a.size, size}
	a.size += size
	return ocispec.Descriptor{Digest: sum.Digest(), Size: size}, err
}

// file describes the file at a path, or the one that it links to.
func (a *Archive) file(name string) (ocispec.Descriptor, error) {
	name = path.Clean(name)
	d, ok := a.files[cmp.Or(a.links[name], name)]
	if !ok {
		return ocispec.Descriptor{}, fmt.Errorf("its file %.200q is missing", name)
	}
	return ocispec.Descriptor{Digest: digest.Digest(d), Size: a.blobs[d].size}, nil
}

// decompress returns the uncompressed content of a stream, and "gzip", "zstd" or "".
func decompress(r io.Reader) (io.ReadCloser, string, error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	start, err := buffered.Peek(4)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, "", err
	case bytes.HasPrefix(start, []byte{0x1f, 0x8b}):
		plain, err := gzip.NewReader(buffered)
		return plain, "gzip", err
	case bytes.Equal(start, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		plain, err := zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return nil, "", err
		}
		return plain.IOReadCloser(), "zstd", nil
	}
	return io.NopCloser(buffered), "", nil
}
