package tarfile

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// sample returns an archive with a small file and a sparse one, and the content of the latter.
func sample(t *testing.T) (archive, sparse []byte) {
	sparse = make([]byte, 1<<20)
	copy(sparse[8192:], "in the middle")
	var b bytes.Buffer
	w := NewWriter(&b)
	must(t, w.Add(&tar.Header{Typeflag: tar.TypeDir, Name: "./", Mode: 0o755}),
		w.AddFile(&tar.Header{Typeflag: tar.TypeReg, Name: "small", Mode: 0o644, Size: 5}, strings.NewReader("hello"), []Extent{{0, 5}}),
		w.AddFile(&tar.Header{Typeflag: tar.TypeReg, Name: "GNU_sparse.ä", Mode: 0o644, Size: int64(len(sparse))}, bytes.NewReader(sparse), []Extent{{8192, 512}}),
		w.Close())
	return b.Bytes(), sparse
}

func TestSparseFilesStaySmall(t *testing.T) {
	archive, sparse := sample(t)
	if len(archive) > 16<<10 {
		t.Errorf("the archive has %d bytes", len(archive))
	}
	files := map[string][]byte{}
	for r := NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) && r.Checked() {
			break
		}
		must(t, err)
		files[h.Name], err = io.ReadAll(r)
		must(t, err)
	}
	if string(files["small"]) != "hello" || !bytes.Equal(files["GNU_sparse.ä"], sparse) {
		t.Errorf("%d files differ", len(files))
	}
	dir := t.TempDir()
	extract := exec.Command("tar", "-x", "-C", dir)
	extract.Stdin = bytes.NewReader(archive)
	if out, err := extract.CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("tar: %v: %s", err, out)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "GNU_sparse.ä")); err != nil || !bytes.Equal(got, sparse) {
		t.Errorf("tar has extracted %d bytes: %v", len(got), err)
	}
}

func TestDamageIsNoticed(t *testing.T) {
	archive, _ := sample(t)
	for n := 0; n < len(archive)-blockSize; n += 64 {
		if _, err := Verify(bytes.NewReader(archive[:n])); err == nil {
			t.Errorf("the first %d of %d bytes are accepted", n, len(archive))
		}
		if _, err := Verify(bytes.NewReader(append(slices.Clone(archive[:n]), make([]byte, 4096)...))); err == nil && n < len(archive)-4*blockSize {
			t.Errorf("the first %d bytes are accepted with zeros after them", n)
		}
	}
	changed := bytes.Replace(archive, []byte("hello"), []byte("jello"), 1)
	if _, err := Verify(bytes.NewReader(changed)); !errors.Is(err, ErrChecksum) {
		t.Errorf("a changed byte: %v", err)
	}
}

func TestPlainArchivesNeedTheirEnd(t *testing.T) {
	var plain, compressed bytes.Buffer
	w := tar.NewWriter(&plain)
	must(t, w.WriteHeader(&tar.Header{Name: "zeros", Size: 1024}))
	_, err := w.Write(make([]byte, 1024))
	must(t, err, w.Close())
	z := gzip.NewWriter(&compressed)
	_, err = z.Write(plain.Bytes())
	must(t, err, z.Close())
	for name, c := range map[string]struct {
		archive []byte
		want    error
	}{
		"complete":            {plain.Bytes(), nil},
		"compressed":          {compressed.Bytes(), nil},
		"compressed and cut":  {compressed.Bytes()[:compressed.Len()-4], ErrCut},
		"cut between entries": {plain.Bytes()[:3*blockSize], ErrCut},
		"no bytes":            {nil, ErrEmpty},
		"only zeros":          {make([]byte, 10240), ErrEmpty},
	} {
		if s, err := Verify(bytes.NewReader(c.archive)); !errors.Is(err, c.want) || err == nil && s != (Summary{Files: 1}) {
			t.Errorf("%s: %+v, %v", name, s, err)
		}
	}
}

func TestManyExtentsAreJoined(t *testing.T) {
	var extents []Extent
	for i := range int64(3 * mostExtents) {
		extents = append(extents, Extent{i<<13 + i/4<<20, 4096})
	}
	joined := coarser(extents)
	if last, end := joined[len(joined)-1], extents[len(extents)-1]; len(joined) != len(extents)/4 || last.Offset+last.Length != end.Offset+end.Length {
		t.Errorf("%d extents, the last %v", len(joined), last)
	}
}

// Python's tarfile fails at a global header that no entry follows.
func TestArchiveEndsWithAnEntry(t *testing.T) {
	archive, _ := sample(t)
	var last byte
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		last = h.Typeflag
	}
	if last == tar.TypeXGlobalHeader {
		t.Error("the archive ends with a global header")
	}
	if python, err := exec.LookPath("python3"); err == nil {
		list := exec.Command(python, "-c", "import sys, tarfile; print(len(list(tarfile.open(fileobj=sys.stdin.buffer, mode='r|'))))")
		list.Stdin = bytes.NewReader(archive)
		if out, err := list.CombinedOutput(); err != nil || string(out) != "3\n" {
			t.Errorf("Python: %v: %s", err, out)
		}
	}
}

func TestArchivesOfEarlierReleasesAreChecked(t *testing.T) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	must(t, w.WriteHeader(comment(formerComment)), w.WriteHeader(&tar.Header{Name: "empty"}), w.Flush())
	if _, err := Verify(bytes.NewReader(slices.Concat(b.Bytes(), make([]byte, 2*blockSize)))); !errors.Is(err, ErrCut) {
		t.Errorf("without its checksum: %v", err)
	}
	must(t, w.WriteHeader(comment(fmt.Sprintf("%s%x", checksumPrefix, sha256.Sum256(b.Bytes())))), w.Close())
	if s, err := Verify(&b); err != nil || !s.Checked {
		t.Errorf("%+v, %v", s, err)
	}
}
