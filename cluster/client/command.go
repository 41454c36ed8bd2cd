package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync"

	"github.com/coder/websocket"

	"github.com/berthdev/berth/cluster/object"
)

// ExecOptions has the command to run in a pod, and its streams.
type ExecOptions struct {
	Container string   // empty: the pod's first
	Command   []string // the program and its arguments
	// Terminal gives the program a terminal of Size; it then writes only to Stdout.
	Terminal bool
	Size     object.TerminalSize
	Sizes    <-chan object.TerminalSize // when the size changes; may be nil
	Signals  <-chan string              // for the program: SIGINT; may be nil
	// Stdin is read until it ends; nil: the program has no input. Exec does not wait for a Read
	// that blocks when the program ends.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// maxCommand is the maximum length of a command in bytes, since it is sent in the request's URL.
const maxCommand = 48 << 10

// Exec runs a program in a container of a pod and returns its exit code. If ctx ends, or the
// connection, the program is stopped.
func (c *Client) Exec(ctx context.Context, pod object.Ref, o ExecOptions) (int, error) {
	return c.exec(ctx, pod, url.Values{}, o)
}

// exec adds a command to a query, and calls the exec route with it.
func (c *Client) exec(ctx context.Context, pod object.Ref, q url.Values, o ExecOptions) (int, error) {
	q["command"] = o.Command
	if o.Container != "" {
		q.Set("container", o.Container)
	}
	if o.Stdin != nil {
		q.Set("stdin", "true")
	}
	if o.Terminal {
		q.Set("tty", "true")
	}
	if length := len(q.Encode()); length > maxCommand {
		e := object.Errorf(object.CodeTooLarge, pod, "the command is too long: %s, and %s are allowed", object.Bytes(length), object.Bytes(maxCommand))
		e.Hint = "Send it as input: berth exec -i POD -- sh < FILE"
		return -1, e
	}
	return c.command(ctx, pod, "exec", q, o)
}

// ReadFiles writes a file or directory of a container as a tar archive. It writes what is missing
// in the archive to left, a line for each with the reason. complete reports whether nothing is
// missing.
func (c *Client) ReadFiles(ctx context.Context, pod object.Ref, container, path string, archive, left io.Writer) (complete bool, err error) {
	code, err := c.command(ctx, pod, "files", files(container, path), ExecOptions{Stdout: archive, Stderr: left})
	return code == 0, err
}

// WriteFiles writes the content of a tar archive to a path of a container: into it if it is a
// directory, else in its place. left and complete are those of ReadFiles.
func (c *Client) WriteFiles(ctx context.Context, pod object.Ref, container, path string, archive io.Reader, left io.Writer) (complete bool, err error) {
	q := files(container, path)
	q.Set("write", "true")
	code, err := c.command(ctx, pod, "files", q, ExecOptions{Stdin: archive, Stdout: io.Discard, Stderr: left})
	return code == 0, err
}

func files(container, path string) url.Values {
	q := url.Values{"path": {path}}
	if container != "" {
		q.Set("container", container)
	}
	return q
}

// handshake sends the request for a websocket to the masters like any other request.
type handshake struct {
	c *Client
	k call
}

// RoundTrip implements http.RoundTripper.
func (h handshake) RoundTrip(r *http.Request) (*http.Response, error) {
	h.k.header = r.Header
	return h.c.do(r.Context(), h.k)
}

// command connects the streams of o to a route of a pod.
func (c *Client) command(ctx context.Context, pod object.Ref, route string, q url.Values, o ExecOptions) (int, error) {
	p, err := path(pod)
	if err != nil {
		return -1, err
	}
	// The address is not used: handshake knows those of the masters.
	ws, _, err := websocket.Dial(ctx, "https://masters", &websocket.DialOptions{ //nolint:bodyclose // Dial closes it
		HTTPClient: &http.Client{Transport: handshake{c, call{method: http.MethodGet, path: p + "/" + route, query: q, needs: needsFor("berth exec and berth cp", object.CommandMessage{Start: true})}}},
	})
	if err != nil {
		var refused *object.Error
		if errors.As(err, &refused) {
			return -1, refused
		}
		if ctx.Err() != nil {
			return -1, ctx.Err()
		}
		return -1, object.Errorf(object.CodeUnavailable, pod, "the master did not open a stream: %w", err)
	}
	defer func() { _ = ws.CloseNow() }() // all messages have been exchanged
	ws.SetReadLimit(object.InputWindow + 1)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	x := &commandStream{ws: ws, ctx: ctx, room: object.InputWindow}
	x.more.L = &x.mu
	defer x.end()
	if err := x.sendMessage(object.CommandMessage{Start: true, Size: &o.Size}); err != nil {
		return -1, x.lost(pod, err)
	}
	go x.control(o)
	if o.Stdin != nil {
		go func() {
			if err := x.send(o.Stdin); err != nil {
				cancel(err)
			}
		}()
	}
	return x.receive(pod, o)
}

// commandStream is a websocket to a program.
type commandStream struct {
	ws  *websocket.Conn
	ctx context.Context

	mu    sync.Mutex
	more  sync.Cond
	room  int // for input that the program has not read
	ended bool
}

func (x *commandStream) sendMessage(m object.CommandMessage) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return x.ws.Write(x.ctx, websocket.MessageText, b)
}

// lost returns the error for a program whose end is unknown.
func (x *commandStream) lost(pod object.Ref, err error) error {
	if cause := context.Cause(x.ctx); cause != nil {
		return cause
	}
	e := object.Errorf(object.CodeUnavailable, pod, "the connection to the program broke, which ends it: %w", err)
	e.Message = "the connection to the program broke, which ends the program"
	e.Hint = "A master, the node or its agent was stopped or cannot be reached: berth master list, berth node list."
	return e
}

// control forwards sizes and signals until the program has ended.
func (x *commandStream) control(o ExecOptions) {
	for {
		var m object.CommandMessage
		select {
		case size := <-o.Sizes:
			m.Size = &size
		case m.Signal = <-o.Signals:
		case <-x.ctx.Done():
			return
		}
		if x.sendMessage(m) != nil {
			return // receive returns the error
		}
	}
}

// end makes send return.
func (x *commandStream) end() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ended = true
	x.more.Broadcast()
}

// addRoom allows more input, since the program has read some.
func (x *commandStream) addRoom(n int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.room += n
	x.more.Broadcast()
}

// take waits for room for input and reserves up to n bytes of it; 0 if the program has ended.
func (x *commandStream) take(n int) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.room == 0 && !x.ended {
		x.more.Wait()
	}
	if x.ended {
		return 0
	}
	n = min(n, x.room)
	x.room -= n
	return n
}

// send sends the input. If reading it fails, the whole command fails: the program must not take
// half the input for all of it.
func (x *commandStream) send(from io.Reader) error {
	buf := make([]byte, 1+32<<10)
	buf[0] = object.StreamInput
	for {
		n, err := from.Read(buf[1:])
		for sent := 0; sent < n; {
			part := x.take(n - sent)
			if part == 0 {
				return nil
			}
			message := buf[:1+part]
			if sent > 0 {
				message = append([]byte{object.StreamInput}, buf[1+sent:1+sent+part]...)
			}
			if x.ws.Write(x.ctx, websocket.MessageBinary, message) != nil {
				return nil // receive returns the error
			}
			sent += part
		}
		if errors.Is(err, io.EOF) {
			_ = x.sendMessage(object.CommandMessage{End: true}) // receive returns the error of a broken connection
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// receive writes the output of the program, and returns its exit code.
func (x *commandStream) receive(pod object.Ref, o ExecOptions) (int, error) {
	for {
		kind, b, err := x.ws.Read(x.ctx)
		if err != nil {
			return -1, x.lost(pod, err)
		}
		if kind == websocket.MessageBinary {
			out := o.Stdout
			if len(b) > 0 && b[0] == object.StreamErrors {
				out = o.Stderr
			}
			if len(b) < 2 || out == nil {
				continue
			}
			if _, err := out.Write(b[1:]); err != nil {
				return -1, err
			}
			continue
		}
		var m object.CommandMessage
		if err := json.Unmarshal(b, &m); err != nil {
			return -1, object.Errorf(object.CodeUnavailable, pod, "the agent's answer cannot be read: %w", err)
		}
		switch {
		case m.Error != nil:
			return -1, m.Error
		case m.Exit != nil:
			return *m.Exit, nil
		case m.Read > 0:
			x.addRoom(m.Read)
		}
	}
}
