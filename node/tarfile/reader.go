package tarfile

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
)

// Errors for archives that must not be used.
var (
	ErrEmpty    = errors.New("it is empty")
	ErrCut      = errors.New("it is cut off: its end is missing")
	ErrChecksum = errors.New("it is damaged: its checksum does not match")
)

// otherFormats are the first bytes of files that people mistake for an archive that Reader accepts.
var otherFormats = map[string]string{"\x28\xb5\x2f\xfd": "zstd", "\xfd7zXZ\x00": "xz", "BZh91AY": "bzip2", "PK\x03\x04": "zip"}

// Reader reads an archive. Only the io.EOF of Next shows that all of it was there and intact, so what was
// read before must not be used until then.
type Reader struct {
	source io.Reader
	in     *summing
	tar    *tar.Reader // nil before the first entry

	entries         int
	marked, checked bool // it has the comment of Writer; its checksum has been compared
}

// NewReader returns a reader of an archive.
func NewReader(r io.Reader) *Reader { return &Reader{source: r} }

// Checked reports whether the archive had a checksum, after Next has returned io.EOF.
func (r *Reader) Checked() bool { return r.checked }

func (r *Reader) open() error {
	buffered := bufio.NewReaderSize(r.source, 64<<10)
	var in io.Reader = buffered
	first, _ := buffered.Peek(8) // the first read returns the error again
	for magic, name := range otherFormats {
		if bytes.HasPrefix(first, []byte(magic)) {
			return fmt.Errorf("it is compressed with %s; decompress it first", name)
		}
	}
	if bytes.HasPrefix(first, []byte("\x1f\x8b")) {
		var err error
		if in, err = gzip.NewReader(buffered); err != nil {
			return explained(err)
		}
	}
	r.in = &summing{r: in, sum: sha256.New()}
	r.tar = tar.NewReader(r.in)
	return nil
}

// Next returns the next entry, or io.EOF at the end of a complete archive.
func (r *Reader) Next() (*tar.Header, error) {
	if r.tar == nil {
		if err := r.open(); err != nil {
			return nil, err
		}
	}
	for {
		if _, err := io.Copy(io.Discard, r.tar); err != nil {
			return nil, explained(err)
		}
		from := r.in.n + padding(r.in.n)
		r.in.markAt(from)
		h, err := r.tar.Next()
		switch {
		case errors.Is(err, io.EOF): // also if the input ends between two entries
			return nil, r.end(r.in.n-from >= blockSize && r.in.zeros)
		case err != nil:
			return nil, explained(err)
		case r.checked:
			return nil, errors.New("it has entries after its checksum")
		case h.Typeflag != tar.TypeXGlobalHeader:
			r.entries++
			return h, nil
		}
		text := h.PAXRecords[commentKey]
		r.marked = r.marked || text == formatComment || text == formerComment
		if sum, ok := strings.CutPrefix(text, checksumPrefix); ok {
			if r.checked = sum == hex.EncodeToString(r.in.marked); !r.checked {
				return nil, ErrChecksum
			}
		}
	}
}

// end returns io.EOF if the archive is complete.
func (r *Reader) end(hasMarker bool) error {
	switch {
	case r.entries == 0 && !r.marked && (hasMarker || r.in.n == 0):
		return ErrEmpty
	case !hasMarker:
		return ErrCut
	}
	last, err := io.ReadAll(io.LimitReader(r.in, blockSize))
	if err != nil {
		return explained(err)
	}
	if sum, ok := strings.CutPrefix(string(last), checksumPrefix); ok && len(last) == blockSize {
		if r.checked = strings.TrimRight(sum, "\x00") == hex.EncodeToString(r.in.marked); !r.checked {
			return ErrChecksum
		}
	}
	if r.marked && !r.checked {
		return ErrCut
	}
	// This lets the sender finish, and gzip compare its own checksum.
	if _, err := io.Copy(io.Discard, r.in); err != nil {
		return explained(err)
	}
	return io.EOF
}

// Read reads the content of the current entry. Holes are read as zeros.
func (r *Reader) Read(b []byte) (int, error) {
	n, err := r.tar.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = explained(err)
	}
	return n, err
}

func explained(err error) error {
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return ErrCut
	case errors.Is(err, tar.ErrHeader):
		return errors.New("it is damaged, or is no tar archive")
	case errors.Is(err, gzip.ErrChecksum):
		return ErrChecksum
	}
	return err
}

// summing counts and hashes what is read.
type summing struct {
	r   io.Reader
	n   int64
	sum hash.Hash

	mark   int64  // where the next header begins
	marked []byte // the hash of all bytes before it
	zeros  bool   // the last read had only zeros
}

func (s *summing) markAt(offset int64) {
	if s.mark = offset; offset == s.n {
		s.marked = s.sum.Sum(s.marked[:0])
	}
}

func (s *summing) Read(b []byte) (int, error) {
	if s.n < s.mark {
		b = b[:min(int64(len(b)), s.mark-s.n)]
	}
	n, err := s.r.Read(b)
	s.sum.Write(b[:n])
	if s.n += int64(n); n > 0 {
		s.zeros = n <= blockSize && bytes.Count(b[:n], []byte{0}) == n
		s.markAt(s.mark)
	}
	return n, err
}

// Summary describes a complete archive.
type Summary struct {
	Files   int
	Checked bool // it has a checksum
}

// Verify reads a whole archive, and returns an error if it must not be used.
func Verify(archive io.Reader) (Summary, error) {
	var s Summary
	for r := NewReader(archive); ; {
		h, err := r.Next()
		if s.Checked = r.Checked(); errors.Is(err, io.EOF) {
			return s, nil
		}
		if err != nil {
			return s, err
		}
		if h.Typeflag != tar.TypeDir {
			s.Files++
		}
	}
}
