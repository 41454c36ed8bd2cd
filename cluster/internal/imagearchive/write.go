package imagearchive

import (
	"io"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/klauspost/compress/zstd"
)

// Open returns the images as an OCI archive that is compressed with zstd and has only some of their blobs.
func (a *Archive) Open(blobs []object.ImageBlob) io.ReadCloser {
	r, w := io.Pipe()
	go func() { w.CloseWithError(a.write(w, blobs)) }()
	return r
}

func (a *Archive) write(w io.Writer, blobs []object.ImageBlob) error {
	compressed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		return err
	}
	present := slices.DeleteFunc(slices.Clone(blobs), func(b object.ImageBlob) bool { return a.Blob(b.Digest) == nil })
	err = streamLayout(compressed, a.Images, present, func(w io.Writer, b object.ImageBlob) error {
		_, err := io.Copy(w, a.Blob(b.Digest))
		return err
	})
	if err != nil {
		return err
	}
	return compressed.Close()
}
