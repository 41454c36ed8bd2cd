// Package replaced keeps the logs of a node's former pods, within limits of size and age.
//
// A pod's log directory gets a description when the pod starts, and is renamed when the pod is removed. Keeping a log
// therefore copies nothing, and the files are the only state.
package replaced

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/logfile"
	"github.com/berthdev/berth/node/runtime/container"
)

// descriptionFile cannot be the name of a container.
const descriptionFile = ".pod.json"

// Store is safe for concurrent use.
type Store struct {
	root   string
	limits Limits

	mu      sync.Mutex // never held during disk I/O
	entries []entry    // in the order of their removal
	lastID  int64
}

type entry struct {
	object.ReplacedPod
	size int64 // 0 if the logs were deleted
}

// Open reads what is kept below a node's log directory. It discards logs whose description a crash has damaged, since it
// cannot say who may read them.
func Open(root string, limits Limits) *Store {
	s := &Store{root: root, limits: limits}
	dirs, _ := os.ReadDir(s.dir("")) // it is created with the first entry
	for _, d := range dirs {
		id, err := strconv.ParseInt(d.Name(), 10, 64)
		e, readErr := readEntry(s.dir(d.Name()))
		if err != nil || readErr != nil {
			_ = os.RemoveAll(s.dir(d.Name())) // the next start tries again
			continue
		}
		s.add(e, id)
	}
	return s
}

func (s *Store) dir(id string) string { return filepath.Join(s.root, logfile.Replaced, id) }

func keyOf(p *object.ReplacedPod) container.Pod {
	return container.Pod{Namespace: p.Namespace, Name: p.Name, Created: p.Created}
}

// Describe records whose logs a pod's directory contains. It does not wait for the disk, because pods wait for it.
func (s *Store) Describe(p *object.ReplacedPod) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	dir := logfile.PodDir(s.root, keyOf(p))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	file := filepath.Join(dir, descriptionFile)
	if err := os.WriteFile(file+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// Described returns the pods that have a description, and were not passed to Keep since.
func (s *Store) Described() (pods []container.Pod) {
	dirs, _ := os.ReadDir(s.root)
	for _, d := range dirs {
		if p, err := readDescription(filepath.Join(s.root, d.Name())); err == nil {
			pods = append(pods, keyOf(&p))
		}
	}
	return pods
}

// Keep takes over the logs of a pod whose containers are gone. It does nothing if the pod has no description.
func (s *Store) Keep(pod container.Pod) error {
	dir := logfile.PodDir(s.root, pod)
	e, err := readEntry(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case e.FirstLine.IsZero():
		return os.RemoveAll(dir)
	}
	if err := os.MkdirAll(s.dir(""), 0o700); err != nil {
		return err
	}
	id := s.nextID()
	if err := os.Rename(dir, s.dir(strconv.FormatInt(id, 10))); err != nil {
		return err
	}
	s.add(e, id)
	return s.Trim(func() bool { return false })
}

// nextID returns the time in nanoseconds, and never the same one twice.
func (s *Store) nextID() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastID = max(time.Now().UnixNano(), s.lastID+1)
	return s.lastID
}

func (s *Store) add(e entry, id int64) {
	e.ID, e.Removed = strconv.FormatInt(id, 10), time.Unix(0, id).UTC()
	s.mu.Lock()
	defer s.mu.Unlock()
	i, _ := slices.BinarySearchFunc(s.entries, e, func(a, b entry) int { return a.Removed.Compare(b.Removed) })
	s.entries = slices.Insert(s.entries, i, e)
}

// List returns the former pods of a namespace that were removed since a time.
func (s *Store) List(namespace string, since time.Time) (pods []object.ReplacedPod) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.entries {
		if e := &s.entries[i]; e.Namespace == namespace && !e.Removed.Before(since) {
			pods = append(pods, e.ReplacedPod)
		}
	}
	return pods
}

// Purge deletes all that is kept.
func (s *Store) Purge() error {
	s.mu.Lock()
	s.entries = nil
	s.mu.Unlock()
	return os.RemoveAll(s.dir(""))
}

func readDescription(dir string) (p object.ReplacedPod, err error) {
	text, err := os.ReadFile(filepath.Join(dir, descriptionFile))
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	return p, err
}

func readEntry(dir string) (entry, error) {
	p, err := readDescription(dir)
	if err != nil {
		return entry{}, err
	}
	e := entry{ReplacedPod: p}
	e.FirstLine = firstLine(dir, p.Containers)
	e.Deleted = e.FirstLine.IsZero()
	if !e.Deleted {
		e.size = max(diskSpace(dir), leastSize)
	}
	return e, nil
}
