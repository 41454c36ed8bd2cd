package agent_test

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/runtime/container"
)

// talk is the client's side of a command.
type talk struct {
	t  *testing.T
	ws *websocket.Conn
}

func dialCommand(t *testing.T, h http.Handler, path string) talk {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	ws, _, err := websocket.Dial(t.Context(), s.URL+path, nil) //nolint:bodyclose // Dial closes it
	if err != nil {
		t.Fatal(err)
	}
	ws.SetReadLimit(-1)
	t.Cleanup(func() { ws.CloseNow() })
	return talk{t, ws}
}

func (x talk) say(m object.CommandMessage) {
	x.t.Helper()
	b, err := json.Marshal(m)
	if err == nil {
		err = x.ws.Write(x.t.Context(), websocket.MessageText, b)
	}
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x talk) send(b []byte) error {
	return x.ws.Write(x.t.Context(), websocket.MessageBinary, append([]byte{object.StreamInput}, b...))
}

// hear reads to the last message, or until the output has so many bytes.
func (x talk) hear(enough int) (out string, read int, last object.CommandMessage) {
	x.t.Helper()
	for len(out) < enough {
		kind, b, err := x.ws.Read(x.t.Context())
		if err != nil {
			x.t.Fatal(err)
		}
		if kind == websocket.MessageBinary {
			out += string(b[1:])
			continue
		}
		var m object.CommandMessage
		if err := json.Unmarshal(b, &m); err != nil {
			x.t.Fatal(err)
		}
		if read += m.Read; m.Exit != nil || m.Error != nil {
			return out, read, m
		}
	}
	return out, read, last
}

const everything = 1 << 40

func converse(run func(context.Context, container.Command) (int, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { agent.Converse(w, r, run) })
}

// A program that reads nothing does not keep its agent from hearing a signal, or that the
// client has gone.
func TestConverseWithAProgramThatDoesNotRead(t *testing.T) {
	ended := make(chan error, 1)
	x := dialCommand(t, converse(func(ctx context.Context, c container.Command) (int, error) {
		_, _ = io.WriteString(c.Stdout, <-c.Signals)
		<-ctx.Done()
		ended <- context.Cause(ctx)
		return 0, ctx.Err()
	}), "/")
	x.say(object.CommandMessage{Start: true})
	for range object.InputWindow / (64 << 10) { // all that there is room for
		if err := x.send(make([]byte, 64<<10)); err != nil {
			t.Fatal(err)
		}
	}
	x.say(object.CommandMessage{Signal: "SIGINT"})
	if out, _, _ := x.hear(6); out != "SIGINT" {
		t.Errorf("heard %q", out)
	}
	x.ws.CloseNow()
	select {
	case err := <-ended:
		if err == nil {
			t.Error("no cause")
		}
	case <-time.After(time.Minute):
		t.Error("the program goes on without a client")
	}
}

func TestConverseReportsRoomForInput(t *testing.T) {
	x := dialCommand(t, converse(func(_ context.Context, c container.Command) (int, error) {
		n, err := io.Copy(io.Discard, c.Stdin)
		return int(n >> 20), err
	}), "/")
	x.say(object.CommandMessage{Start: true})
	const part = 64 << 10
	for sent, room := 0, object.InputWindow; sent < 3*object.InputWindow; sent, room = sent+part, room-part {
		for room == 0 {
			_, b, err := x.ws.Read(t.Context())
			var m object.CommandMessage
			if err != nil || json.Unmarshal(b, &m) != nil {
				t.Fatal(err)
			}
			room += m.Read
		}
		if err := x.send(make([]byte, part)); err != nil {
			t.Fatal(err)
		}
	}
	x.say(object.CommandMessage{End: true})
	if _, _, m := x.hear(everything); m.Exit == nil || *m.Exit != 3 {
		t.Errorf("%+v", m)
	}
}

// Nothing runs before the client says so: the masters may still refuse.
func TestConverseWaitsForTheStart(t *testing.T) {
	x := dialCommand(t, converse(func(context.Context, container.Command) (int, error) {
		t.Error("it was started")
		return 0, nil
	}), "/")
	if err := x.send([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := x.ws.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusProtocolError {
		t.Errorf("error %v", err)
	}
}

// A client whose program ends with the agent hears why.
func TestConverseReportsThatTheAgentStops(t *testing.T) {
	running, end := context.WithCancel(t.Context())
	defer end()
	x := dialCommand(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		agent.Converse(w, r.WithContext(running), func(ctx context.Context, c container.Command) (int, error) {
			_, _ = io.WriteString(c.Stdout, "up")
			_, err := c.Stdin.Read(make([]byte, 1)) // which waits for the client
			<-ctx.Done()
			return -1, err
		})
	}), "/")
	x.say(object.CommandMessage{Start: true})
	if out, _, _ := x.hear(2); out != "up" {
		t.Errorf("heard %q", out)
	}
	end()
	if _, _, m := x.hear(everything); m.Error == nil || m.Error.Code != object.CodeUnavailable || !strings.Contains(m.Error.Message, "agent is stopping") {
		t.Errorf("%+v", m)
	}
}

// asMaster lets a test's client pass for a master.
func (w *world) asMaster() http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		r.TLS = certified("master")
		w.agent.Handler().ServeHTTP(rw, r)
	})
}

func TestExecAndFiles(t *testing.T) {
	w := newWorld(t, nil)
	ref := w.m.create("p", one("web"))
	w.m.wait(t, ref, time.Minute, "ready", ready)
	for _, c := range []struct {
		path, input, want string
		exit              int
	}{
		{"exec/default/p/web?command=echo&command=a&command=b", "", "a b\n", 0},
		{"exec/default/p/web?command=exit&command=9", "", "", 9},
		{"exec/default/p/web?command=cat&stdin", "poem", "poem", 0},
		{"exec/default/p/web?command=cat", "poem", "", 0},
	} {
		x := dialCommand(t, w.asMaster(), "/v1/"+c.path)
		x.say(object.CommandMessage{Start: true})
		if err := x.send([]byte(c.input)); err != nil {
			t.Fatal(err)
		}
		x.say(object.CommandMessage{End: true})
		if out, _, m := x.hear(everything); out != c.want || m.Exit == nil || *m.Exit != c.exit {
			t.Errorf("%s: %q, %+v", c.path, out, m)
		}
	}
	var archive bytes.Buffer
	if err := tar.NewWriter(&archive).Close(); err != nil {
		t.Fatal(err)
	}
	x := dialCommand(t, w.asMaster(), "/v1/files/default/p/web?path=/a&write")
	x.say(object.CommandMessage{Start: true})
	if err := x.send(archive.Bytes()); err != nil {
		t.Fatal(err)
	}
	x.say(object.CommandMessage{End: true})
	if _, _, m := x.hear(everything); m.Exit == nil || *m.Exit != 0 {
		t.Errorf("%+v", m)
	}
	for path, want := range map[string]string{"/a": archive.String(), "/b": ""} {
		x := dialCommand(t, w.asMaster(), "/v1/files/default/p/web?path="+path)
		x.say(object.CommandMessage{Start: true})
		out, _, m := x.hear(everything)
		if out != want || (m.Error == nil) != (want != "") || m.Error != nil && m.Error.Code != object.CodeNotFound {
			t.Errorf("%s: %d bytes, %+v", path, len(out), m)
		}
	}
	for path, want := range map[string]string{
		"exec/default/p/wbe?command=true": "has no container", "exec/default/q/web?command=true": "is not on this node",
		"exec/default/p/web": "no command", "files/default/p/web": "no path",
	} {
		if status, body := w.ask("master", "GET", "/v1/"+path, ""); status < 400 || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	if status, _ := w.ask("node", "GET", "/v1/exec/default/p/web?command=true", ""); status != http.StatusForbidden {
		t.Errorf("a node runs commands: %d", status)
	}
}
