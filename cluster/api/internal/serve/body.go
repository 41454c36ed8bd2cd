package serve

import (
	"bytes"
	"context"
	"errors"
	"io"
	"mime"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Time limits for bodies. A sender may be slow, but must not stop.
const (
	silentBody = 30 * time.Second // without a byte
	bodyTime   = 5 * time.Minute  // for all of a document
	publicTime = 15 * time.Second // the same for clients that are not authenticated
)

// bodies are those that hold memory while they arrive.
type bodies struct {
	mu sync.Mutex
	of map[*Body]bool
}

// giveUp ends the body whose sender has sent nothing for the longest time, if one has stalled.
func (l *bodies) giveUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	var oldest *Body
	for b := range l.of {
		if !b.givenUp.Load() && time.Since(b.movedAt()) > stalled && (oldest == nil || b.movedAt().Before(oldest.movedAt())) {
			oldest = b
		}
	}
	if oldest != nil {
		oldest.givenUp.Store(true)
		_ = oldest.control.SetReadDeadline(time.Now()) // its Read fails
	}
}

func (l *bodies) add(b *Body) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.of[b] = true
}

func (l *bodies) remove(b *Body) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.of, b)
}

// Body is the body of a request. It takes no more memory than has arrived, and is refused if it
// exceeds the limits of its route.
type Body struct {
	io.ReadCloser // not longer than allowed
	raw           io.ReadCloser
	ctx           context.Context
	control       *http.ResponseController
	limits        Limits
	rooms         *Memory
	announced     int64 // -1: not known
	binary        bool  // object.PlanMediaType
	forecasts     bool  // waits for its turn among the plans once it has arrived

	last, renewed time.Time   // deadline for the whole body, and when the sender last got more time; last is zero for files
	held          []func()    // releases the memory
	ended         atomic.Bool // all of it was read
	refused       atomic.Bool // it is longer than allowed
	moved         atomic.Int64
	givenUp       atomic.Bool // ended for others that wait for its memory
}

// Terms are the conditions on which a route accepts a body.
type Terms struct {
	Limits    Limits
	Public    bool // the sender need not be authenticated, and has less time
	Forecasts bool // the request waits for its turn among those that make a plan
}

// Receive wraps the body of a request. The caller has to call Finish.
func (m *Memory) Receive(w http.ResponseWriter, r *http.Request, t Terms) *Body {
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // a wrong one is JSON
	b := &Body{
		ReadCloser: http.MaxBytesReader(w, r.Body, t.Limits.Length), raw: r.Body, ctx: r.Context(), control: http.NewResponseController(w), limits: t.Limits, rooms: m,
		announced: r.ContentLength, binary: t.Limits.plan && media == object.PlanMediaType, forecasts: t.Forecasts,
	}
	switch {
	case t.Public:
		b.last = time.Now().Add(publicTime)
	case t.Limits.Values > 0:
		b.last = time.Now().Add(bodyTime)
	}
	return b
}

// Read reads what has arrived. It fails if the sender sends nothing for too long.
func (b *Body) Read(p []byte) (int, error) {
	if now := time.Now(); now.Sub(b.renewed) > time.Second && !b.givenUp.Load() {
		b.renewed = now
		deadline := now.Add(silentBody)
		if !b.last.IsZero() && b.last.Before(deadline) {
			deadline = b.last
		}
		_ = b.control.SetReadDeadline(deadline) // test recorders have none
	}
	n, err := b.ReadCloser.Read(p)
	b.moved.Store(time.Now().UnixNano())
	if err != nil {
		_ = b.control.SetReadDeadline(time.Time{}) // processing may take longer
	}
	var tooLarge *http.MaxBytesError
	var broken net.Error
	switch {
	case errors.Is(err, io.EOF):
		b.ended.Store(true)
	case errors.As(err, &tooLarge):
		b.refused.Store(true)
		err = b.limits.TooLong(b.limits.Length + 1)
	case b.givenUp.Load() && err != nil:
		err = errBusy()
	case errors.As(err, &broken) && broken.Timeout():
		err = &object.Error{Code: object.CodeInvalid, Message: "the body did not arrive in time", Hint: "Check the connection, and send it again."}
	}
	return n, err
}

func (b *Body) movedAt() time.Time { return time.Unix(0, b.moved.Load()) }

// Close implements io.Closer. A refused body stays open for Finish.
func (b *Body) Close() error {
	if b.refused.Load() {
		return nil
	}
	return b.ReadCloser.Close()
}

// lingering is how long the rest of a refused body is read.
const lingering = time.Second

// Finish sends the answer and releases the request's memory. A client that is still sending would
// lose the answer if the connection were closed at once, so its data is read for a moment.
func (b *Body) Finish() {
	b.done()
	if b.announced == 0 || b.ended.Load() {
		return
	}
	_ = b.control.SetReadDeadline(time.Now().Add(lingering)) // test recorders have none
	if b.control.Flush() == nil {
		_, _ = io.Copy(io.Discard, b.raw) // until the deadline, or the client has gone
	}
}

// WriteTo copies the body. If w is a buffer, it reads a whole document and checks it.
func (b *Body) WriteTo(w io.Writer) (int64, error) {
	buf, ok := w.(*bytes.Buffer)
	if !ok || b.limits.Values == 0 {
		return io.Copy(w, struct{ io.Reader }{b})
	}
	start := buf.Len()
	for {
		free := buf.AvailableBuffer()
		if cap(free) < bytes.MinRead {
			if err := b.grow(buf, int64(buf.Len()-start)); err != nil {
				return int64(buf.Len() - start), err
			}
			continue
		}
		n, err := b.Read(free[:cap(free)])
		buf.Write(free[:n]) // the bytes are there already
		if errors.Is(err, io.EOF) {
			return int64(buf.Len() - start), b.admit(buf.Bytes()[start:])
		}
		if err != nil {
			return int64(buf.Len() - start), err
		}
	}
}

// grow allocates more of the announced length, in proportion to what has arrived.
func (b *Body) grow(buf *bytes.Buffer, come int64) error {
	more := max(64<<10, 3*come)
	if b.announced > come {
		more = min(more, b.announced-come)
	}
	more += bytes.MinRead // to detect the end
	if come > 0 {
		if err := b.makeRoom(more); err != nil {
			return err
		}
	}
	larger := make([]byte, buf.Len(), int64(buf.Len())+more) // Grow would double it
	copy(larger, buf.Bytes())
	*buf = *bytes.NewBuffer(larger)
	return nil
}

// makeRoom reserves memory for the next part. If there is none, it takes it from senders that have
// stalled.
func (b *Body) makeRoom(n int64) error {
	room, limit := b.rooms.arriving, time.Now().Add(roomTime)
	n = min(n, room.size)
	for !room.free.TryAcquire(n) {
		b.rooms.bodies.giveUp()
		select {
		case <-time.After(20 * time.Millisecond):
		case <-b.ctx.Done():
			return errBusy()
		}
		if b.givenUp.Load() || time.Now().After(limit) {
			return errBusy()
		}
	}
	b.held = append(b.held, func() { room.free.Release(n) })
	b.rooms.bodies.add(b)
	return nil
}

// admit checks the structure of a document, and waits for the memory that it needs when decoded; a
// plan waits for its turn first, since a sender that stalls must not hold up others.
func (b *Body) admit(document []byte) error {
	x := shapeOf(document, b.binary)
	if has := b.limits.excess(x, int64(len(document))); has != "" {
		return b.limits.exceeded(x, int64(len(document)), "the body has "+has)
	}
	need, of := x.memory(len(document)), b.rooms.large
	if need <= smallNeed {
		of = b.rooms.small
	}
	b.rooms.bodies.remove(b) // it has arrived, and may wait
	if b.forecasts {
		if err := b.rooms.plans.Acquire(b.ctx, 1); err != nil {
			return err
		}
		defer func() { b.held = append(b.held, func() { b.rooms.plans.Release(1) }) }()
	}
	release, err := of.take(b.ctx, need)
	if err != nil {
		return err
	}
	b.done() // the need includes the document itself
	b.held = append(b.held, release)
	return nil
}

// done releases the memory that the request holds.
func (b *Body) done() {
	if len(b.held) > 0 {
		b.rooms.bodies.remove(b)
	}
	for _, release := range b.held {
		release()
	}
	b.held = nil
}
