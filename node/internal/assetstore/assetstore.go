// Package assetstore keeps copies of the immutable files that sites have served, for pages that outlive their release.
// Its caller decides what is public. A failure of the disk only means that a copy is missing.
package assetstore

import (
	"bufio"
	"bytes"
	"container/list"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	// Lifetime is how long a copy is served. It is renewed daily while a pod serves the original.
	Lifetime   = 7 * 24 * time.Hour
	renewAfter = 24 * time.Hour
	// leastSize is what a small file counts for, which also limits the number of files.
	leastSize = 8 << 10
)

// Limits are numbers of bytes. Memory is for the copies that have not been written yet.
type Limits struct{ Each, Disk, Memory int64 }

// Store is a directory of responses. When it is full, the oldest are deleted.
type Store struct {
	dir    string
	limits Limits

	mu           sync.Mutex // never held during an access to the disk
	byAge        list.List  // of entry, oldest first
	byName       map[string]*list.Element
	copying      map[string]bool
	disk, memory int64
}

type entry struct {
	name   string
	size   int64
	stored time.Time
}

// Open returns the store in a directory, which need not exist.
func Open(dir string, limits Limits) *Store {
	s := &Store{dir: dir, limits: limits, byName: map[string]*list.Element{}, copying: map[string]bool{}}
	names, _ := os.ReadDir(dir)
	var files []fs.FileInfo
	for _, name := range names {
		if info, err := name.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	for _, f := range files {
		s.delete(s.add(entry{f.Name(), f.Size(), f.ModTime()}))
	}
	return s
}

func nameOf(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }

// add records a file, and returns the names of those that have to make room or have expired.
func (s *Store) add(e entry) (dropped []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.byName[e.name]; old != nil {
		s.forget(old)
	}
	e.size = max(e.size, leastSize)
	s.byName[e.name] = s.byAge.PushBack(e)
	s.disk += e.size
	for oldest := s.byAge.Front(); oldest != nil; oldest = s.byAge.Front() {
		name := oldest.Value.(entry).name
		if s.disk <= s.limits.Disk && s.isYounger(name, Lifetime) {
			break
		}
		s.forget(oldest)
		dropped = append(dropped, name)
	}
	return dropped
}

// forget and isYounger need s.mu.
func (s *Store) forget(element *list.Element) {
	e := s.byAge.Remove(element).(entry)
	delete(s.byName, e.name)
	s.disk -= e.size
}

func (s *Store) isYounger(name string, age time.Duration) bool {
	element := s.byName[name]
	return element != nil && time.Since(element.Value.(entry).stored) < age
}

func (s *Store) delete(names []string) {
	for _, name := range names {
		_ = os.Remove(filepath.Join(s.dir, name)) // the next Open finds what remains
	}
}

// Get returns the copy of a key as the response to a request, or nil.
func (s *Store) Get(key string, r *http.Request) *http.Response {
	name := nameOf(key)
	s.mu.Lock()
	found := s.isYounger(name, Lifetime)
	s.mu.Unlock()
	if !found {
		return nil
	}
	file, err := os.Open(filepath.Join(s.dir, name))
	if err != nil {
		return nil
	}
	res, err := http.ReadResponse(bufio.NewReader(file), r)
	if err != nil {
		_ = file.Close()
		return nil
	}
	res.Body = fileBody{res.Body, file}
	return res
}

type fileBody struct {
	io.Reader
	io.Closer
}

// write stores a response. Its file gets its name only when it is on the disk in full.
func (s *Store) write(name string, header http.Header, body []byte) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(s.dir, "new")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	res := http.Response{StatusCode: http.StatusOK, ProtoMajor: 1, ProtoMinor: 1, Header: header,
		ContentLength: int64(len(body)), Body: io.NopCloser(bytes.NewReader(body))}
	if err := res.Write(file); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	s.delete(s.add(entry{name, info.Size(), time.Now()}))
	return os.Rename(file.Name(), filepath.Join(s.dir, name))
}
