package lsp

import (
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/hcl"
)

// workspace has the documents that are open in the editor, and the outlines of other files in their
// directories.
type workspace struct {
	mu    sync.Mutex
	open  map[string]*document // by path
	saved map[string]savedFile // by path

	// types returns a resource type that the configuration of a directory does not declare; may be nil.
	types func(dir, name string) (hcl.FetchedType, error)
	// modules returns the directory of a module that is part of the program, or ""; may be nil.
	modules func(dir, source string) string
}

// document is one version of an open text; a change creates a new document.
type document struct {
	uri, path string
	version   int
	text      []byte
	once      sync.Once
	parsed    *outline
}

func (d *document) outline() *outline {
	d.once.Do(func() { d.parsed = outlined(d.text) })
	return d.parsed
}

type savedFile struct {
	changed time.Time
	size    int64
	outline *outline
}

// pathOf returns the file path of a URI, or "".
func pathOf(uri string) string {
	u, err := url.Parse(uri)
	if err != nil || u.Scheme != "file" {
		return ""
	}
	path := u.Path
	if runtime.GOOS == "windows" {
		path = strings.TrimPrefix(path, "/")
	}
	return filepath.Clean(filepath.FromSlash(path))
}

// uriOf is the inverse of pathOf; for open files it returns the editor's own spelling.
func (w *workspace) uriOf(path string) string {
	if d := w.document(path); d != nil {
		return d.uri
	}
	path = filepath.ToSlash(path)
	if !strings.HasPrefix(path, "/") {
		path = "/" + path
	}
	return (&url.URL{Scheme: "file", Path: path}).String()
}

func (w *workspace) document(path string) *document {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.open[path]
}

// set replaces a document; nil closes the file.
func (w *workspace) set(path string, d *document) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d == nil {
		delete(w.open, path)
		return
	}
	w.open[path] = d
}

// configures reports whether a file belongs to a configuration. Others, such as policies and tests,
// can only be formatted.
func configures(path string) bool {
	base := filepath.Base(path)
	if strings.HasPrefix(base, ".") || strings.HasSuffix(base, hcl.PolicySuffix) || strings.HasSuffix(base, hcl.TestSuffix) {
		return false
	}
	for _, suffix := range []string{".hcl", ".hcl.json", ".hclvars", ".hclvars.json"} {
		if strings.HasSuffix(base, suffix) {
			return true
		}
	}
	return false
}

// directories returns the directories of documents, sorted.
func directories(open map[string]*document) []string {
	dirs := map[string]bool{}
	for path := range open {
		if configures(path) {
			dirs[filepath.Dir(path)] = true
		}
	}
	return slices.Sorted(maps.Keys(dirs))
}

// documents returns the open documents.
func (w *workspace) documents() map[string]*document {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.open)
}

// overlay returns all texts by path, and also by the path without symbolic links, by which modules
// are found.
func overlay(open map[string]*document) map[string][]byte {
	out := make(map[string][]byte, len(open))
	for path, d := range open {
		if !configures(path) {
			continue
		}
		out[path] = d.text
		if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
			out[filepath.Join(dir, filepath.Base(path))] = d.text
		}
	}
	return out
}

// text returns a file's text in the editor, or else on disk; nil if there is none.
func (w *workspace) text(path string) []byte {
	if d := w.document(path); d != nil {
		return d.text
	}
	return onDisk(path)
}

// onDisk returns the text of a file on disk; nil if it cannot be read or is not a text.
func onDisk(path string) []byte {
	b, err := hcl.ReadFile(path)
	if err != nil {
		return nil
	}
	text, _ := hcl.Text(b, path)
	return text
}

// directory returns the outlines of a directory's files by path.
func (w *workspace) directory(dir string) map[string]*outline {
	out := map[string]*outline{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		entries = nil // the directory does not exist yet: only open documents count
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() || !native(path) || w.document(path) != nil {
			continue
		}
		if o := w.read(path); o != nil {
			out[path] = o
		}
	}
	for path, d := range w.documents() {
		if filepath.Dir(path) == dir && native(path) {
			out[path] = d.outline()
		}
	}
	return out
}

// native reports whether a file is a configuration in HCL's native syntax.
func native(path string) bool { return configures(path) && strings.HasSuffix(path, ".hcl") }

// read returns the outline of a file on disk, cached until the file changes.
func (w *workspace) read(path string) *outline {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	w.mu.Lock()
	was := w.saved[path]
	w.mu.Unlock()
	if was.outline != nil && was.size == info.Size() && was.changed.Equal(info.ModTime()) {
		return was.outline
	}
	text := onDisk(path)
	if text == nil {
		return nil
	}
	o := outlined(text)
	w.mu.Lock()
	w.saved[path] = savedFile{info.ModTime(), info.Size(), o}
	w.mu.Unlock()
	return o
}
