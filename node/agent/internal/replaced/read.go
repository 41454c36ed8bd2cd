package replaced

import (
	"iter"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/logfile"
	"github.com/berthdev/berth/node/runtime/container"
)

// Logs yields the lines of a former pod's container, from all attempts that are left. Of the query it uses Container,
// Since, and Tail for each attempt.
func (s *Store) Logs(namespace, id string, q container.LogQuery) iter.Seq2[container.LogLine, error] {
	return func(yield func(container.LogLine, error) bool) {
		if !s.has(namespace, id, q.Container) {
			yield(container.LogLine{}, &container.NotFoundError{What: "that log of a replaced pod"})
			return
		}
		dir := filepath.Join(s.dir(id), q.Container)
		for i, attempt := range logfile.Attempts(dir) {
			lacksEarlierAttempts := i == 0 && attempt > 0
			if !readAttempt(filepath.Join(dir, strconv.Itoa(attempt)), q, lacksEarlierAttempts, yield) {
				return
			}
		}
	}
}

func (s *Store) has(namespace, id, name string) bool {
	return slices.ContainsFunc(s.List(namespace, time.Time{}), func(p object.ReplacedPod) bool {
		return p.ID == id && !p.Deleted && slices.Contains(p.Containers, name)
	})
}

// readAttempt yields the lines of one attempt, and reports whether it has reached their end. afterGap says that the
// output before this attempt is missing.
func readAttempt(dir string, q container.LogQuery, afterGap bool, yield func(container.LogLine, error) bool) bool {
	r := logfile.NewReader(dir)
	defer r.Close()
	if err := r.Tail(q.Tail); err != nil {
		yield(container.LogLine{}, err)
		return false
	}
	rotated := !slices.Contains(logfile.Numbers(dir), 1)
	for missing := q.Tail == 0 && (afterGap || rotated); ; missing = false {
		line, ok, err := r.Next()
		if err != nil {
			yield(line, err)
			return false
		}
		if !ok {
			return true
		}
		line.Missing = line.Missing || missing
		if !line.Time.Before(q.Since) && !yield(line, nil) {
			return false
		}
	}
}

// firstLine returns the time of the earliest line in the directory of a pod, or zero if there is none.
func firstLine(podDir string, containers []string) (first time.Time) {
	for _, name := range containers {
		dir := filepath.Join(podDir, name)
		for _, attempt := range logfile.Attempts(dir) {
			r := logfile.NewReader(filepath.Join(dir, strconv.Itoa(attempt)))
			line, ok, _ := r.Next()
			r.Close()
			if ok && (first.IsZero() || line.Time.Before(first)) {
				first = line.Time
			}
		}
	}
	return first
}
