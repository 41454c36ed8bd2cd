package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/respond"
	"github.com/berthdev/berth/node/runtime/container"
)

const (
	startTime = time.Minute      // for the client's first message
	exitTime  = 10 * time.Second // for the client to receive the exit code
	idleTime  = 20 * time.Second // between messages at most, since load balancers close idle connections
)

var errClientGone = errors.New("the client has disconnected")

// Converse connects a client to run over a websocket; see object.CommandMessage. run gets the
// client's streams, terminal sizes and signals, and its context ends when the client disconnects.
func Converse(w http.ResponseWriter, r *http.Request, run func(context.Context, container.Command) (int, error)) {
	// The clients are masters, which have checked the origin of browser requests.
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{InsecureSkipVerify: true})
	if err != nil {
		return // Accept has written the response
	}
	defer func() { _ = ws.CloseNow() }() // after a normal close this does nothing
	ws.SetReadLimit(object.InputWindow + 1)
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	// A websocket closes when the context of a Read or Write ends. Its context outlives that of the
	// request, which ends with the agent, so that the client still gets the reason.
	open, hangUp := context.WithCancel(context.WithoutCancel(ctx))
	defer hangUp()
	x := &conversation{ws: ws, ctx: ctx, open: open, sizes: make(chan container.Size, 1), signals: make(chan string, 16)}
	x.input = newInput(x.allowMore)
	defer x.input.end(io.EOF)
	defer context.AfterFunc(ctx, func() {
		x.input.end(io.ErrUnexpectedEOF)
		time.AfterFunc(exitTime, hangUp) // a client that does not read blocks a Write
	})()
	size, err := x.readStart()
	if err != nil {
		return
	}
	go func() { cancel(x.receive()) }()
	go func() {
		for sleep(ctx, idleTime) {
			x.allowMore(0) // clients ignore it
		}
	}()
	code, err := run(ctx, container.Command{
		Size: size, Sizes: x.sizes, Signals: x.signals,
		Stdin: x.input, Stdout: x.output(object.StreamOutput), Stderr: x.output(object.StreamErrors),
	})
	last := object.CommandMessage{Exit: &code}
	if err != nil {
		if r.Context().Err() != nil {
			err = object.Errorf(object.CodeUnavailable, object.Ref{}, "the node's agent is stopping and has ended the command")
		}
		last = object.CommandMessage{Error: respond.ErrorOf(err)}
	}
	saying, said := context.WithTimeout(context.WithoutCancel(ctx), exitTime)
	defer said()
	if x.send(saying, last) == nil {
		_ = ws.Close(websocket.StatusNormalClosure, "") // the client has received everything
	}
}

// conversation is the websocket of a client.
type conversation struct {
	ws      *websocket.Conn
	ctx     context.Context // ends when the client disconnects or the agent stops
	open    context.Context // ends with the websocket
	input   *input
	sizes   chan container.Size
	signals chan string
}

func (x *conversation) send(ctx context.Context, m object.CommandMessage) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return x.ws.Write(ctx, websocket.MessageText, b)
}

// allowMore acknowledges n bytes of input, so that the client may send more.
func (x *conversation) allowMore(n int) { _ = x.send(x.open, object.CommandMessage{Read: n}) } // receive notices when the client has disconnected

// readStart waits for the client's first message.
func (x *conversation) readStart() (container.Size, error) {
	ctx, cancel := context.WithTimeout(x.ctx, startTime)
	defer cancel()
	kind, b, err := x.ws.Read(ctx)
	if err != nil {
		return container.Size{}, err
	}
	var m object.CommandMessage
	if kind != websocket.MessageText || json.Unmarshal(b, &m) != nil || !m.Start {
		const wrong = "the first message must be a start message"
		_ = x.ws.Close(websocket.StatusProtocolError, wrong) // the request has failed in any case
		return container.Size{}, errors.New(wrong)
	}
	return sizeOf(m.Size), nil
}

func sizeOf(s *object.TerminalSize) container.Size {
	if s == nil {
		return container.Size{}
	}
	return container.Size{Width: s.Width, Height: s.Height}
}

// receive handles the client's messages until the connection ends, and returns why.
func (x *conversation) receive() error {
	for {
		kind, b, err := x.ws.Read(x.open)
		if err != nil {
			return errClientGone
		}
		if kind == websocket.MessageBinary {
			if len(b) > 0 && b[0] == object.StreamInput && !x.input.add(b[1:]) {
				return errors.New("the client sends more input than its window allows")
			}
			continue
		}
		var m object.CommandMessage
		if err := json.Unmarshal(b, &m); err != nil {
			return err
		}
		switch {
		case m.Size != nil:
			select {
			case <-x.sizes: // replace an older size that was not read yet
			default:
			}
			x.sizes <- sizeOf(m.Size)
		case m.Signal != "":
			select {
			case x.signals <- m.Signal:
			default: // more signals are queued than any real client sends
			}
		case m.End:
			x.input.end(io.EOF)
		}
	}
}

// output returns a writer to one of the client's streams.
func (x *conversation) output(stream byte) io.Writer { return &output{x, stream} }

type output struct {
	of     *conversation
	stream byte
}

// Write implements io.Writer.
func (o *output) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		if o.of.ctx.Err() != nil {
			return len(b) - len(rest), context.Cause(o.of.ctx)
		}
		part := rest[:min(len(rest), object.InputWindow)]
		if err := o.of.ws.Write(o.of.open, websocket.MessageBinary, append([]byte{o.stream}, part...)); err != nil {
			return len(b) - len(rest), err
		}
		rest = rest[len(part):]
	}
	return len(b), nil
}

// input buffers what a client has sent until the command reads it.
type input struct {
	read func(n int) // called with the number of bytes that were read

	mu             sync.Mutex
	news           sync.Cond
	buf            bytes.Buffer
	err            error // returned after the last byte
	unacknowledged int
}

func newInput(read func(int)) *input {
	p := &input{read: read}
	p.news.L = &p.mu
	return p
}

// add buffers b; it returns false if the buffer would exceed its limit.
func (p *input) add(b []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return true // the command reads no input any more
	}
	p.buf.Write(b)
	p.news.Broadcast()
	return p.buf.Len() <= object.InputWindow
}

// end makes the reader return err, or io.EOF, after the last byte.
func (p *input) end(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
	}
	p.news.Broadcast()
}

// Read implements io.Reader.
func (p *input) Read(b []byte) (int, error) {
	n, acknowledged, err := p.take(b)
	if acknowledged > 0 {
		p.read(acknowledged)
	}
	return n, err
}

func (p *input) take(b []byte) (n, acknowledged int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.buf.Len() == 0 && p.err == nil {
		p.news.Wait()
	}
	if p.buf.Len() == 0 {
		return 0, 0, p.err
	}
	n, _ = p.buf.Read(b) // the buffer is not empty, so there is no error
	if p.unacknowledged += n; p.unacknowledged >= object.InputWindow/4 {
		acknowledged, p.unacknowledged = p.unacknowledged, 0
	}
	return n, acknowledged, nil
}
