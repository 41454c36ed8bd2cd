package images

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/wait"
)

// Each report of progress is a write to the masters' log. So a short download reports none, and the interval grows
// with the age of a long one.
const (
	downloadReportFirst = 2 * time.Second
	downloadReportMost  = 30 * time.Second
)

// downloads is the queue of the images that are on their way to the node.
type downloads struct {
	slots wait.Slots

	mu     sync.Mutex
	active map[string]*download // by reference
}

// download is one attempt to get an image.
type download struct {
	slots wait.Slots
	began time.Time
	ended chan struct{}

	admitting sync.Mutex
	admitted  bool // it has a slot

	state atomic.Pointer[object.Download]
}

func newDownloads(parallel int) *downloads {
	return &downloads{slots: make(wait.Slots, parallel), active: map[string]*download{}}
}

// run calls fetch when no other call is fetching the same reference, so fetch may find the image present. Meanwhile it
// calls progress, from the caller's goroutine and rarely enough for a status, with the state of the attempt that is
// running. image is the name in that state. progress may be nil.
func (q *downloads) run(ctx context.Context, ref, image string, progress func(object.Download), fetch func(*download) error) error {
	for ctx.Err() == nil {
		d, own := q.join(ref)
		if !own {
			d.follow(ctx, image, progress)
			continue
		}
		var err error
		go func() {
			defer q.end(ref, d)
			err = fetch(d)
		}()
		d.follow(ctx, image, progress)
		<-d.ended
		return err
	}
	return ctx.Err()
}

// join returns the running attempt for a reference, or else a new one that the caller has to end.
func (q *downloads) join(ref string) (d *download, own bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if d := q.active[ref]; d != nil {
		return d, false
	}
	d = &download{slots: q.slots, began: time.Now(), ended: make(chan struct{})}
	d.advance(0, 0)
	q.active[ref] = d
	return d, true
}

func (q *downloads) end(ref string, d *download) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if d.admitted {
		q.slots.Release()
	}
	delete(q.active, ref)
	close(d.ended)
}

// admit waits for a slot. An attempt calls it only before it transfers layers, so neither a registry that does not
// answer nor the check of a present image takes one.
func (d *download) admit(ctx context.Context) error {
	d.admitting.Lock()
	defer d.admitting.Unlock()
	if d.admitted {
		return nil
	}
	before := d.state.Swap(&object.Download{Queued: true})
	defer d.state.Store(before)
	err := d.slots.Acquire(ctx)
	d.admitted = err == nil
	return err
}

// advance records how many bytes have arrived.
func (d *download) advance(done, total int64) {
	d.state.Store(&object.Download{Done: object.Bytes(done), Total: object.Bytes(total)})
}

// follow reports changes of the state until the attempt or ctx ends. All followers wake at the same moments, so that
// their statuses share one write.
func (d *download) follow(ctx context.Context, image string, progress func(object.Download)) {
	var reported object.Download
	for age := time.Duration(0); ; {
		for age <= time.Since(d.began) {
			age += min(max(age/4, downloadReportFirst), downloadReportMost)
		}
		select {
		case <-ctx.Done():
			return
		case <-d.ended:
			return
		case <-time.After(age - time.Since(d.began)):
		}
		state := *d.state.Load()
		if state.Image = image; state != reported && progress != nil {
			reported = state
			progress(state)
		}
	}
}

// cancelIfStalled calls cancel if no data arrives for a time. Waiting in the queue and unpacking do not count.
func (d *download) cancelIfStalled(ctx context.Context, limit time.Duration, cancel func()) {
	for last := *d.state.Load(); wait.Sleep(ctx, limit); {
		now := *d.state.Load()
		complete := now.Total > 0 && now.Done == now.Total
		if now == last && !now.Queued && !complete {
			cancel()
		}
		last = now
	}
}
