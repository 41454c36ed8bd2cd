package runtime

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/berthdev/berth/node/internal/logfile"
	"github.com/berthdev/berth/node/runtime/container"
)

// Logs yields the records of one container, across rotations and restarts of the agent. With Follow
// it waits for more until the container has ended or ctx ends, which is not an error. An
// *container.NotFoundError means that the container has not been started or its log was deleted.
func (r *Runtime) Logs(ctx context.Context, q container.LogQuery) iter.Seq2[container.LogLine, error] {
	return r.logs.read(ctx, q)
}

// LogDirectory returns the directory that has a subdirectory with the logs of each pod.
func (r *Runtime) LogDirectory() string { return r.logs.dir }

func (s *logStore) read(ctx context.Context, q container.LogQuery) iter.Seq2[container.LogLine, error] {
	return func(yield func(container.LogLine, error) bool) {
		attempts := s.attempts(q.Pod, q.Container)
		if q.Previous && slices.Equal(attempts, []int{0}) {
			yield(container.LogLine{}, fmt.Errorf("container %s of pod %s has not restarted, so %w", q.Container, q.Pod, &container.NotFoundError{What: "an earlier log"}))
			return
		}
		if q.Previous && len(attempts) > 0 {
			attempts = attempts[:len(attempts)-1]
		}
		if len(attempts) == 0 {
			what := fmt.Sprintf("log of container %s of pod %s", q.Container, q.Pod)
			if q.Previous {
				what = "an earlier " + what
			}
			yield(container.LogLine{}, &container.NotFoundError{What: what})
			return
		}
		dir := s.attemptDir(q.Pod, q.Container, attempts[len(attempts)-1])
		if err := s.readAttempt(ctx, dir, q, yield); err != nil {
			yield(container.LogLine{}, err)
		}
	}
}

// readAttempt yields the records of one attempt. It returns nil also if yield or ctx ended it.
func (s *logStore) readAttempt(ctx context.Context, dir string, q container.LogQuery, yield func(container.LogLine, error) bool) error {
	r := logfile.NewReader(dir)
	defer r.Close()
	if err := r.Tail(q.Tail); err != nil {
		return err
	}
	for {
		// Taken before reading, so that no later record is missed.
		var news <-chan struct{}
		p := s.pump(dir)
		if p != nil {
			news = p.news()
		}
		for {
			line, ok, err := r.Next()
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			if line.Time.Before(q.Since) {
				continue
			}
			if ctx.Err() != nil || !yield(line, nil) {
				return nil
			}
		}
		if !q.Follow || p == nil {
			return nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return nil
		case <-s.closed:
			return nil
		}
	}
}
