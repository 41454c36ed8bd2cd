package tarfile

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"maps"
	"path"
	"strconv"
)

// Extent is a part of a file that has data. The rest of a file is holes.
type Extent struct{ Offset, Length int64 }

// mostExtents keeps the list of a file's extents below the 1 MiB that readers accept.
const mostExtents = 20_000

// Writer writes an archive.
type Writer struct {
	out     io.Writer // also writes to sum
	sum     hash.Hash
	started bool
}

// NewWriter returns a writer that has written nothing yet.
func NewWriter(w io.Writer) *Writer {
	sum := sha256.New()
	return &Writer{out: io.MultiWriter(w, sum), sum: sum}
}

// Add writes an entry without content.
func (w *Writer) Add(h *tar.Header) error { return w.writeHeader(h, nil) }

// AddFile writes a regular file of h.Size bytes, of which it reads the extents. They are in order.
func (w *Writer) AddFile(h *tar.Header, content io.ReaderAt, extents []Extent) error {
	var list []byte
	stored := int64(0)
	extents = coarser(extents)
	for _, x := range extents {
		stored += x.Length
	}
	var edit func([]byte) []byte
	if stored < h.Size {
		list = extentList(extents, h.Size)
		h, edit = sparseHeader(h, stored+int64(len(list)))
	}
	if err := w.writeHeader(h, edit); err != nil {
		return err
	}
	if _, err := w.out.Write(list); err != nil {
		return err
	}
	for _, x := range extents {
		if _, err := io.CopyN(w.out, io.NewSectionReader(content, x.Offset, x.Length), x.Length); err != nil {
			return err
		}
	}
	_, err := w.out.Write(make([]byte, padding(stored)))
	return err
}

// Close writes the end marker and the checksum.
func (w *Writer) Close() error {
	if err := w.start(); err != nil {
		return err
	}
	end := make([]byte, 3*blockSize)
	copy(end[2*blockSize:], checksumPrefix+hex.EncodeToString(w.sum.Sum(nil)))
	_, err := w.out.Write(end)
	return err
}

func (w *Writer) start() error {
	if w.started {
		return nil
	}
	w.started = true
	return w.Add(comment(formatComment))
}

func comment(text string) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeXGlobalHeader, Name: "pax_global_header", PAXRecords: map[string]string{commentKey: text}}
}

// writeHeader writes the blocks of a header, which edit may change first.
func (w *Writer) writeHeader(h *tar.Header, edit func([]byte) []byte) error {
	if err := w.start(); err != nil {
		return err
	}
	var b bytes.Buffer
	if err := tar.NewWriter(&b).WriteHeader(h); err != nil {
		return err
	}
	blocks := append(b.Bytes(), make([]byte, padding(int64(b.Len())))...) // a global header is left open
	if edit != nil {
		blocks = edit(blocks)
	}
	_, err := w.out.Write(blocks)
	return err
}

// sparseHeader returns the header of a sparse file. Package archive/tar reads the records of this format
// but leaves them out when it writes, so they get a similar name that the returned function corrects.
func sparseHeader(h *tar.Header, stored int64) (*tar.Header, func([]byte) []byte) {
	const similar, real = "GNU_sparse.", "GNU.sparse."
	sparse := *h
	sparse.Name, sparse.Size, sparse.Format = path.Join(path.Dir(h.Name), "GNUSparseFile.0", path.Base(h.Name)), stored, tar.FormatPAX
	sparse.PAXRecords = map[string]string{similar + "major": "1", similar + "minor": "0", similar + "name": h.Name, similar + "realsize": strconv.FormatInt(h.Size, 10)}
	maps.Copy(sparse.PAXRecords, h.PAXRecords)
	return &sparse, func(blocks []byte) []byte {
		for at := blockSize; ; { // each record is "LENGTH KEY=VALUE\n", and they are sorted by key
			digits, rest, _ := bytes.Cut(blocks[at:], []byte(" "))
			n, err := strconv.Atoi(string(digits))
			if err != nil || !bytes.HasPrefix(rest, []byte(similar)) {
				return blocks
			}
			copy(rest, real)
			at += n
		}
	}
}

// extentList returns the blocks with which the content of a sparse file begins.
func extentList(extents []Extent, size int64) []byte {
	list := fmt.Appendf(nil, "%d\n", len(extents)+1)
	for _, x := range extents {
		list = fmt.Appendf(list, "%d\n%d\n", x.Offset, x.Length)
	}
	list = fmt.Appendf(list, "%d\n0\n", size) // GNU tar sets the size of the file by the last one
	return append(list, make([]byte, padding(int64(len(list))))...)
}

// coarser joins extents over the smallest holes until there are few enough.
func coarser(extents []Extent) []Extent {
	for hole := int64(8 << 10); len(extents) > mostExtents; hole *= 2 {
		joined := []Extent{extents[0]}
		for _, x := range extents[1:] {
			if last := &joined[len(joined)-1]; x.Offset-last.Offset-last.Length < hole {
				last.Length = x.Offset + x.Length - last.Offset
			} else {
				joined = append(joined, x)
			}
		}
		extents = joined
	}
	return extents
}

func padding(n int64) int64 { return -n & (blockSize - 1) }
