package replaced

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Limits apply to all former pods of a node together.
type Limits struct {
	Size int64
	Age  time.Duration // since the removal of a pod
}

// DefaultLimits are those of every node.
var DefaultLimits = Limits{Size: 512 << 20, Age: 7 * 24 * time.Hour}

const (
	blockSize = 4 << 10
	// leastSize is what a small log counts as, which limits the number of entries.
	leastSize = 256 << 10
	// markerSize is the space of a directory that has only its description left.
	markerSize  = 2 * blockSize
	mostMarkers = 500
)

// Trim deletes logs while they exceed the limits or the disk is short of space. It takes from the workload that uses
// the most, so that a frequent job does not displace the logs of a failed release. The description of the last one
// stays as a marker, so that readers learn what is missing.
func (s *Store) Trim(diskIsShort func() bool) error {
	var errs []error
	for _, id := range s.takeOutdated() {
		errs = append(errs, os.RemoveAll(s.dir(id)))
	}
	for s.size() > s.limits.Size || diskIsShort() {
		victim, ok := s.takeFromLargest()
		if !ok {
			break
		}
		for _, name := range victim.Containers {
			errs = append(errs, os.RemoveAll(filepath.Join(s.dir(victim.ID), name)))
		}
	}
	return errors.Join(errs...)
}

func (s *Store) size() (sum int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.entries {
		sum += max(s.entries[i].size, markerSize)
	}
	return sum
}

// takeOutdated forgets the entries that are too old and the markers that newer ones have replaced, and returns their IDs.
func (s *Store) takeOutdated() (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := time.Now().Add(-s.limits.Age)
	marked := map[object.Ref]bool{}
	for i := len(s.entries) - 1; i >= 0; i-- {
		e := &s.entries[i]
		surplus := e.Deleted && (marked[e.Workload()] || len(marked) >= mostMarkers)
		if surplus || e.Removed.Before(oldest) {
			ids = append(ids, e.ID)
			s.entries = slices.Delete(s.entries, i, i+1)
		} else if e.Deleted {
			marked[e.Workload()] = true
		}
	}
	return ids
}

// takeFromLargest turns the oldest log of the largest workload into a marker. It returns false if there is no log left.
func (s *Store) takeFromLargest() (object.ReplacedPod, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sizes := map[object.Ref]int64{}
	for i := range s.entries {
		sizes[s.entries[i].Workload()] += s.entries[i].size
	}
	var victim *entry
	var largest int64
	for i := range s.entries {
		if e := &s.entries[i]; !e.Deleted && sizes[e.Workload()] > largest {
			victim, largest = e, sizes[e.Workload()]
		}
	}
	if victim == nil {
		return object.ReplacedPod{}, false
	}
	victim.Deleted, victim.size = true, 0
	return victim.ReplacedPod, true
}

// diskSpace returns an upper bound for the space of a directory.
func diskSpace(dir string) (sum int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			sum += info.Size() + blockSize
		}
		return nil
	})
	return sum
}
