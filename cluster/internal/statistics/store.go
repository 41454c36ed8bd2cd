package statistics

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// mostPending limits the minutes that wait for a disk that does not respond. It exceeds the backlog of a node.
const mostPending = 70

// Store has the statistics of one master. Its methods may be called concurrently.
type Store struct {
	writer uint64 // identifies this process

	mu      sync.Mutex
	pending map[int64]rows // by minute

	turn  chan struct{} // guards files, and lets callers give up on a hung disk
	files files
}

// NewStore returns a store that uses a directory. Without one, it keeps an hour in memory.
func NewStore(dir string) *Store {
	return &Store{writer: rand.Uint64(), pending: map[int64]rows{}, turn: make(chan struct{}, 1), files: files{dir: dir}}
}

// Add counts a sample. It never waits for the disk.
func (s *Store) Add(x object.Sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	minute := x.Time.Truncate(time.Minute).Unix()
	if s.pending[minute] == nil {
		if len(s.pending) >= mostPending {
			return
		}
		s.pending[minute] = rows{}
	}
	s.pending[minute].add(keyOf(x.Of), x)
}

// withFiles calls use when the files have all samples, and no other call uses them.
func (s *Store) withFiles(ctx context.Context, use func(*files)) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	s.files.load()
	for minute, added := range s.takePending() {
		id := blockID{minute, s.writer}
		all := rows{}
		for k, values := range scan(s.files.read(id)) {
			all.add(k, decode(values))
		}
		for k, x := range added {
			all.add(k, *x)
		}
		s.files.write(id, s.files.index[id].version+1, all.encode())
	}
	use(&s.files)
	return nil
}

func (s *Store) takePending() map[int64]rows {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.pending
	s.pending = map[int64]rows{}
	return taken
}

// Save writes new samples to the disk, and deletes expired ones.
func (s *Store) Save(ctx context.Context, now time.Time) error {
	return s.withFiles(ctx, func(f *files) { f.expire(now) })
}

// Name is a name that an object has had.
type Name struct {
	Ref   object.Ref
	Until time.Time // zero for its current name
}

// Query returns the samples of an object for the minutes that start at or after a time.
func (s *Store) Query(ctx context.Context, names []Name, since time.Time) ([]object.Sample, error) {
	sums := map[int64]object.Sample{}
	err := s.withFiles(ctx, func(f *files) {
		for id := range f.index {
			if id.start().Before(since) {
				continue
			}
			wanted := keysAt(names, id.start())
			for k, values := range scan(f.read(id)) {
				if slices.Contains(wanted, k) {
					sum := sums[id.Minute]
					sum.Time = id.start()
					sum.Add(decode(values))
					sums[id.Minute] = sum
				}
			}
		}
	})
	out := slices.AppendSeq([]object.Sample{}, maps.Values(sums))
	slices.SortFunc(out, func(a, b object.Sample) int { return a.Time.Compare(b.Time) })
	return out, err
}

func keysAt(names []Name, at time.Time) (keys []key) {
	for _, n := range names {
		if n.Until.IsZero() || at.Before(n.Until) {
			keys = append(keys, keyOf(n.Ref))
		}
	}
	return keys
}
