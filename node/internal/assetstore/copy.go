package assetstore

import (
	"errors"
	"io"
	"net/http"
)

// mostCopies limits the concurrent copies, and with them the goroutines that wait for a disk.
const mostCopies = 256

// keptHeaders describe the file. Other headers may describe the request or its client.
var keptHeaders = []string{"Cache-Control", "Content-Encoding", "Content-Type", "Etag", "Last-Modified", "Vary",
	"Access-Control-Allow-Origin", "Content-Disposition", "Content-Security-Policy", "Cross-Origin-Resource-Policy", "X-Content-Type-Options"}

// Keep replaces the body of a response with one that stores a copy if it is read to its end. The reader never waits
// for the disk.
func (s *Store) Keep(key string, res *http.Response) {
	name := nameOf(key)
	if res.ContentLength > s.limits.Each || !s.beginCopy(name) {
		return
	}
	header := http.Header{}
	for _, field := range keptHeaders {
		for _, value := range res.Header[field] {
			header.Add(field, value)
		}
	}
	res.Body = &copier{ReadCloser: res.Body, store: s, name: name, header: header}
}

func (s *Store) beginCopy(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isYounger(name, renewAfter) || s.copying[name] || len(s.copying) >= mostCopies {
		return false
	}
	s.copying[name] = true
	return true
}

func (s *Store) reserve(bytes int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.memory+int64(bytes) > s.limits.Memory {
		return false
	}
	s.memory += int64(bytes)
	return true
}

func (s *Store) endCopy(name string, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.copying, name)
	s.memory -= int64(bytes)
}

// Busy reports whether a copy is being read or written.
func (s *Store) Busy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.copying) > 0
}

type copier struct {
	io.ReadCloser
	store  *Store
	name   string
	header http.Header
	body   []byte
	ended  bool
}

func (c *copier) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	if c.ended {
		return n, err
	}
	if int64(len(c.body)+n) > c.store.limits.Each || !c.store.reserve(n) {
		c.abandon()
		return n, err
	}
	c.body = append(c.body, p[:n]...)
	if errors.Is(err, io.EOF) {
		c.ended = true
		go c.write()
	}
	return n, err
}

func (c *copier) write() {
	_ = c.store.write(c.name, c.header, c.body) // the next response is another attempt
	c.store.endCopy(c.name, len(c.body))
}

func (c *copier) abandon() {
	c.ended = true
	c.store.endCopy(c.name, len(c.body))
	c.body = nil
}

func (c *copier) Close() error {
	if !c.ended {
		c.abandon()
	}
	return c.ReadCloser.Close()
}
