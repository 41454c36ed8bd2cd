package storage

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// patience is how long network storage may take for one step before it counts as not answering.
const patience = 20 * time.Second

// silence describes network storage that does not answer.
type silence struct {
	since time.Time
	calls int // calls that still hang
}

// serverOf returns the network storage that has a volume; "" for this machine's own disk.
func serverOf(v *object.VolumeSource) string {
	switch {
	case v.NFS != nil:
		return v.NFS.Server + ":" + v.NFS.Path
	case v.Remote:
		return v.Path
	}
	return ""
}

// runApart calls f and returns its result. For network storage, f runs in a goroutine of its own, and
// apart returns an error if f has not called step for too long: the kernel blocks processes that
// access files of an unreachable server, and they cannot be interrupted. Until the blocked calls
// return, further ones fail immediately, so that they do not accumulate.
func runApart[T any](ctx context.Context, s *Storage, v *object.VolumeSource, f func(ctx context.Context, step stepFunc) (T, error)) (T, error) {
	server := serverOf(v)
	if server == "" {
		return f(ctx, ctx.Err)
	}
	var none T
	if err := s.notAnswering(server); err != nil {
		return none, err
	}
	type result struct {
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	hangs, done := make(chan error, 1), make(chan result, 1)
	var mu sync.Mutex // guards ended and counted
	ended, counted := false, false
	timer := time.AfterFunc(s.patience, func() {
		mu.Lock()
		defer mu.Unlock()
		if !ended && !counted {
			counted = true
			s.markSilent(server)
			hangs <- s.notAnswering(server) // later, the call may have returned, and the error would be nil
		}
	})
	step := func() error {
		mu.Lock()
		defer mu.Unlock()
		if !counted {
			timer.Reset(s.patience)
		}
		return ctx.Err()
	}
	go func() {
		defer cancel()
		value, err := f(ctx, step)
		mu.Lock()
		ended = true
		timer.Stop()
		if counted {
			s.markAnswering(server)
		}
		mu.Unlock()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case err := <-hangs:
		cancel()
		return none, err
	case <-ctx.Done():
		select {
		case r := <-done: // f has returned, which ended ctx
			return r.value, r.err
		default:
			return none, ctx.Err()
		}
	}
}

// notAnswering returns an error while a call to the server hangs.
func (s *Storage) notAnswering(server string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.silent[server]; x != nil {
		return fmt.Errorf("the network storage %s has not answered since %s; check that it is running and reachable from this node", server, x.since.UTC().Format("15:04:05 UTC"))
	}
	return nil
}

func (s *Storage) markSilent(server string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.silent[server] == nil {
		s.silent[server] = &silence{since: time.Now().Add(-s.patience)}
	}
	s.silent[server].calls++
}

func (s *Storage) markAnswering(server string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.silent[server]; x != nil {
		if x.calls--; x.calls == 0 {
			delete(s.silent, server)
		}
	}
}
