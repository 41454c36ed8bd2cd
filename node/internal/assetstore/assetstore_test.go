package assetstore

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

var small = Limits{Each: 100, Disk: 3 * leastSize, Memory: 1000}

func serve(s *Store, key string, body io.Reader) {
	res := &http.Response{ContentLength: -1, Body: io.NopCloser(body)}
	s.Keep(key, res)
	_, _ = io.Copy(io.Discard, res.Body)
	res.Body.Close()
	synctest.Wait()
}

func want(t *testing.T, s *Store, key, content string) {
	t.Helper()
	var got []byte
	if res := s.Get(key, nil); res != nil {
		defer res.Body.Close()
		got, _ = io.ReadAll(res.Body)
	}
	if string(got) != content {
		t.Errorf("%s has %q, want %q", key, got, content)
	}
}

func TestOldestCopiesMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Open(filepath.Join(t.TempDir(), "assets"), small)
		for i := range 5 {
			serve(s, strconv.Itoa(i), strings.NewReader("text"))
		}
		if files, _ := os.ReadDir(s.dir); len(files) != 3 {
			t.Errorf("there are %d files", len(files))
		}
		for _, s := range []*Store{s, Open(s.dir, small)} {
			want(t, s, "1", "")
			want(t, s, "2", "text")
		}
	})
}

func TestCopiesExpireUnlessPodsServeThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Open(t.TempDir(), small)
		serve(s, "old", strings.NewReader("text"))
		for range 2 {
			serve(s, "current", strings.NewReader("text"))
			want(t, s, "old", "text")
			<-time.After(Lifetime - time.Hour) // of the test's own clock
		}
		want(t, s, "old", "")
		want(t, s, "current", "text")
	})
}

func TestOnlyWholeFilesAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Open(t.TempDir(), small)
		serve(s, "cut", io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF)))
		serve(s, "large", iotest.OneByteReader(strings.NewReader(strings.Repeat("x", 101))))
		want(t, s, "cut", "")
		want(t, s, "large", "")
		if s.Busy() || s.memory != 0 {
			t.Errorf("%v and %d bytes remain", s.copying, s.memory)
		}
	})
}
