package spool

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"testing"
	"testing/iotest"
)

var small = Limits{MemoryEach: 100, Memory: 1000, DiskEach: 500, Disk: 5000}

func store(t *testing.T, s *Spool, size int) *Body {
	t.Helper()
	sent := make([]byte, size)
	rand.Read(sent)
	scratch := make([]byte, 10)
	b, err := s.Store(iotest.DataErrReader(bytes.NewReader(sent)), scratch)
	if err != nil {
		t.Fatal(err)
	}
	clear(scratch)
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("a body of %d bytes has changed, and has %d: %v", size, len(got), err)
	}
	return b
}

func wantEmpty(t *testing.T, s *Spool) {
	t.Helper()
	files, _ := os.ReadDir(s.Dir)
	if memory, disk := s.Used(); memory != 0 || disk != 0 || len(files) > 0 {
		t.Errorf("%d bytes of memory, %d on the disk and %d files remain", memory, disk, len(files))
	}
}

func TestBodiesOfAllSizesArrive(t *testing.T) {
	for dir, most := range map[string]int{t.TempDir(): 600, "": 100, os.DevNull + "/broken": 100} {
		s := &Spool{Dir: dir, Limits: small}
		for _, size := range []int{0, 1, 100, 101, 600, 601, 5000} {
			b := store(t, s, size)
			if b.Whole != (size <= most) || b.Size() != int64(min(size, most)) {
				t.Errorf("%d bytes in %q: whole is %t, with %d stored", size, dir, b.Whole, b.Size())
			}
			b.Release()
		}
		wantEmpty(t, s)
	}
}

func TestManyBodiesStayWithinTheLimits(t *testing.T) {
	s := &Spool{Dir: t.TempDir(), Limits: small}
	defer wantEmpty(t, s)
	for range 100 {
		defer store(t, s, 400).Release()
	}
	if memory, disk := s.Used(); memory != small.Memory || disk != small.Disk {
		t.Errorf("the bodies use %d bytes of memory and %d on the disk", memory, disk)
	}
}

func TestBrokenBodyLeavesNothing(t *testing.T) {
	s := &Spool{Dir: t.TempDir(), Limits: small}
	from := io.MultiReader(bytes.NewReader(make([]byte, 300)), iotest.ErrReader(io.ErrUnexpectedEOF))
	if _, err := s.Store(from, make([]byte, 10)); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
	wantEmpty(t, s)
}
