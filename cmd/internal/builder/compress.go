package builder

import (
	"context"
	"errors"
	"io"

	"github.com/containerd/containerd/v2/pkg/archive/compression"
	"github.com/klauspost/compress/gzip"
)

// recompress returns the name of a file that has a layer either compressed with gzip or uncompressed. The next call
// may overwrite that file.
func recompress(ctx context.Context, dir directory, name string, compress bool) (string, error) {
	in, err := dir.Open(name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	plain, err := compression.DecompressStream(interruptible{ctx, in})
	if err != nil {
		return "", err
	}
	defer plain.Close()
	want := compression.Uncompressed
	if compress {
		want = compression.Gzip
	}
	if plain.GetCompression() == want {
		return name, nil
	}
	const converted = "converted-layer"
	if !compress {
		return converted, dir.store(converted, plain)
	}
	out, err := dir.Create(converted)
	if err != nil {
		return "", err
	}
	compressed := gzip.NewWriter(out)
	_, err = io.Copy(compressed, plain)
	return converted, errors.Join(err, compressed.Close(), out.Close())
}

// interruptible is a reader that fails when its context has ended.
type interruptible struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (i interruptible) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.r.Read(p)
}
