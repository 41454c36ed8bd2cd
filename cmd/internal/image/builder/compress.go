package builder

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// The formats of layers and archives, by their first bytes.
const (
	uncompressed = ""
	gzipMagic    = "\x1f\x8b"
	zstdMagic    = "\x28\xb5\x2f\xfd"
)

// decompress returns the uncompressed content of a stream, and its format.
func decompress(r io.Reader) (io.ReadCloser, string, error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	start, err := buffered.Peek(len(zstdMagic))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, "", err
	case strings.HasPrefix(string(start), gzipMagic):
		plain, err := gzip.NewReader(buffered)
		return plain, gzipMagic, err
	case string(start) == zstdMagic:
		plain, err := zstd.NewReader(buffered)
		if err != nil {
			return nil, "", err
		}
		return plain.IOReadCloser(), zstdMagic, nil
	}
	return io.NopCloser(buffered), uncompressed, nil
}

// recompress returns the name of a file that has a layer either compressed with gzip or uncompressed. The next call
// may overwrite that file.
func recompress(ctx context.Context, dir directory, name string, compress bool) (string, error) {
	in, err := dir.Open(name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	plain, format, err := decompress(interruptible{ctx, in})
	if err != nil {
		return "", err
	}
	defer plain.Close()
	want := uncompressed
	if compress {
		want = gzipMagic
	}
	if format == want {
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
