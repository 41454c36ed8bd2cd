package lab

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Result is the outcome of one request.
type Result struct {
	Start, End time.Time
	Item       string // what a write has sent
	Status     int    // 0 without a response
	Body       string
	Err        error // nil only for a complete response with a 2xx status
}

// String returns a line for the log of a test.
func (r Result) String() string {
	when := fmt.Sprintf("%s after %s", r.Start.Format("15:04:05.000"), r.End.Sub(r.Start).Round(time.Millisecond))
	if r.Err != nil {
		return fmt.Sprintf("%s: %v", when, r.Err)
	}
	return fmt.Sprintf("%s: status %d", when, r.Status)
}

// Results are in the order in which their requests started.
type Results []Result

// Since returns the results of the requests that started at or after a time.
func (rs Results) Since(t time.Time) Results {
	return slices.DeleteFunc(slices.Clone(rs), func(r Result) bool { return r.Start.Before(t) })
}

// Failed returns the results with an error.
func (rs Results) Failed() Results {
	return slices.DeleteFunc(slices.Clone(rs), func(r Result) bool { return r.Err == nil })
}

// Confirmed returns the items of the successful writes.
func (rs Results) Confirmed() []string {
	var items []string
	for _, r := range rs {
		if r.Item != "" && r.Err == nil {
			items = append(items, r.Item)
		}
	}
	return items
}

// Recording sends requests at a fixed rate. A request that hangs does not delay the next one, so the number of failures
// reflects the length of an outage.
type Recording struct {
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	results Results // those of open requests are zero
}

// StartReads records ten calls of Get a second.
func (c *Client) StartReads(target string) *Recording {
	return c.lab.Record(time.Second/10, func() Result { return c.Get(target) })
}

// StartWrites records ten calls of Write a second.
func (c *Client) StartWrites(target string) *Recording {
	return c.lab.Record(time.Second/10, func() Result { return c.Write(target) })
}

// Record calls send at an interval. Each result must have its start and its end.
func (l *Lab) Record(interval time.Duration, send func() Result) *Recording {
	ctx, cancel := context.WithCancel(l.t.Context())
	r := &Recording{cancel: cancel}
	r.running.Go(func() {
		for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
			r.start(send)
		}
	})
	l.t.Cleanup(r.running.Wait)
	return r
}

func (r *Recording) start(send func() Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.results)
	r.results = append(r.results, Result{})
	r.running.Go(func() {
		result := send()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.results[i] = result
	})
}

// Results returns the results before the first request that is still open. Including later ones would make a site
// look healthy while some of its requests hang.
func (r *Recording) Results() Results {
	r.mu.Lock()
	defer r.mu.Unlock()
	if open := slices.IndexFunc(r.results, func(x Result) bool { return x.End.IsZero() }); open >= 0 {
		return slices.Clone(r.results[:open])
	}
	return slices.Clone(r.results)
}

// Stop ends the recording, waits for its open requests, and returns all results.
func (r *Recording) Stop() Results {
	r.cancel()
	r.running.Wait()
	return r.Results()
}

// AwaitHealthy waits until 30 requests in a row have succeeded, all of which started after the call.
func (l *Lab) AwaitHealthy(r *Recording) {
	l.t.Helper()
	const enough = 30
	called := time.Now()
	l.Eventually("the client's requests succeed", func() error { return r.Results().Since(called).CheckLast(enough) })
}

// CheckLast returns an error unless the results end with a number of successes.
func (rs Results) CheckLast(count int) error {
	if len(rs) < count {
		return fmt.Errorf("only %d requests have ended", len(rs))
	}
	if failed := rs[len(rs)-count:].Failed(); len(failed) > 0 {
		return fmt.Errorf("%d of the last %d have failed, such as %s", len(failed), count, failed[0])
	}
	return nil
}
