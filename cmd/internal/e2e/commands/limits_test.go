//go:build linux

package commands

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// besieged is a master with a process of its own, whose memory can be measured.
type besieged struct {
	*testing.T
	address string
	process *exec.Cmd
	admin   *client.Client
	cert    tls.Certificate
	token   string // a planner's
}

// TestMasterWithinOneGigabyte has a master asked for far too much in every way at once: by
// strangers, by a planner and by an admin. It refuses, goes on answering others, and takes
// less than 1 GiB.
func TestMasterWithinOneGigabyte(t *testing.T) {
	if testing.Short() {
		t.Skip("sends gigabytes to a master")
	}
	m := besiege(t)
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	defer cancel()
	const mib = 1 << 20
	for i := range 12 { // 12 MB of state, for lists that no client reads
		o := &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Namespace: "default", Name: fmt.Sprint("large-", i)}, Spec: object.ConfigMapSpec{Data: map[string]string{"a": strings.Repeat("x", mib)}, Reload: "none"}}
		if _, err := m.admin.Create(ctx, o); err != nil {
			t.Fatal(err)
		}
	}

	var held, sent sync.WaitGroup
	ended := make(chan struct{})
	hold := func(n int, c credentials, request string, body int) {
		for range n {
			held.Go(func() { m.hold(ended, c, request, body) })
		}
	}
	stranger, planner, admin := credentials{}, credentials{token: m.token}, credentials{cert: &m.cert}
	hold(200, stranger, "", 0)
	hold(200, stranger, "POST /v1/join 33554432", 1)
	hold(200, stranger, "POST /v1/join 60000", 1)
	hold(100, admin, "POST /v1/plan 62914560", mib)
	hold(60, planner, "GET /v1/config_maps 0", 0)
	hold(60, planner, "GET /v1/watch?expand=true 0", 0)

	refuse := func(what string, c credentials, path, contentType string, head, unit, tail string) {
		sent.Go(func() {
			status, answer, err := m.post(ctx, c, path, contentType, head, unit, tail, 60*mib)
			// While memory is short, the master disconnects a sender that pauses, as this one may on a busy machine.
			for attempt := 1; err != nil && attempt < 3; attempt++ {
				t.Logf("%s: %v", what, err)
				status, answer, err = m.post(ctx, c, path, contentType, head, unit, tail, 60*mib)
			}
			if err != nil || status != http.StatusRequestEntityTooLarge && status != http.StatusBadRequest && status != http.StatusBadGateway || len(answer) > 16<<10 {
				t.Errorf("%s: %d, an answer of %d bytes, %v: %.200s", what, status, len(answer), err, answer)
			}
		})
	}
	refuse("very many small things", planner, "/v1/plan", "application/json", `{"stack":"x","expect":[{}`, `,{}`, `]}`)
	refuse("the same in binary form", planner, "/v1/plan", object.PlanMediaType, "\x85\x42{}\x9f", "\xa0", "\xff\x80\x80\x80")
	refuse("a long name", planner, "/v1/plan", "application/json", `{"stack":"`, "x y", `"}`)
	refuse("deep nesting", admin, "/v1/namespaces/default/config_maps/deep", "application/json", `{"spec":{"data":{"x":`, "[", "}}}")
	refuse("unknown fields", admin, "/v1/changesets", "application/json", `{"a":1`, `,"b":1`, "}")

	// Others go on: a plan, and what load balancers ask.
	for range 3 {
		if _, err := m.admin.Plan(ctx, &object.Plan{Stack: "shop"}); err != nil {
			t.Errorf("an ordinary plan: %v", err)
		}
	}
	sent.Wait()
	if _, err := m.admin.Status(ctx); err != nil {
		t.Errorf("status: %v", err)
	}
	close(ended)
	held.Wait()
	if most := m.memory("VmHWM"); most >= 1<<30 {
		t.Errorf("the master took %s", object.Bytes(most).Human())
	} else {
		t.Logf("the master took %s at most", object.Bytes(most).Human())
	}
}

// besiege starts the master.
func besiege(t *testing.T) *besieged {
	t.Helper()
	addresses := freeAddresses(t, 2)
	dir := t.TempDir()
	m := &besieged{T: t, address: addresses[0]}
	m.process = exec.Command("berth", "master", "run", "--bootstrap", "--name", "m1", "--data", dir, "--listen", addresses[0], "--raft", addresses[1], "--advertise", "127.0.0.1")
	var log bytes.Buffer
	m.process.Stderr = &log
	return m.start(dir, &log)
}

// freeAddresses are addresses of this machine at which no process listens.
func freeAddresses(t *testing.T, n int) []string {
	t.Helper()
	out := make([]string, n)
	for i := range out {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close() // not before all are found, so that they differ
		out[i] = l.Addr().String()
	}
	return out
}

func (m *besieged) start(dir string, log *bytes.Buffer) *besieged {
	m.Helper()
	if err := m.process.Start(); err != nil {
		m.Fatal(err)
	}
	m.Cleanup(func() {
		_ = m.process.Process.Kill() // it may have ended
		_ = m.process.Wait()
		if m.Failed() {
			m.Logf("the master's log:\n%s", log)
		}
	})
	environ := func(name string) string {
		return map[string]string{"BERTH_CONFIG": filepath.Join(dir, "admin", "config")}[name]
	}
	var config client.Config
	for deadline := time.Now().Add(e2e.Patience); ; time.Sleep(50 * time.Millisecond) {
		var err error
		if config, err = client.Load("", environ); err == nil && len(config.Addrs) > 0 {
			break
		}
		if time.Now().After(deadline) {
			m.Fatalf("the master has not been founded: %v\n%s", err, log)
		}
	}
	var err error
	if m.admin, err = client.New(config); err != nil {
		m.Fatal(err)
	}
	m.Cleanup(m.admin.Close)
	token, err := m.admin.CreateToken(m.Context(), object.TokenRequest{Role: object.RolePlanner, TTL: object.Duration(time.Hour)})
	if err != nil {
		m.Fatal(err)
	}
	m.token = token.Token
	file := filepath.Join(dir, "admin", "tls.pem")
	if m.cert, err = tls.LoadX509KeyPair(file, file); err != nil {
		m.Fatal(err)
	}
	return m
}

// memory is a line of the process's status, in bytes.
func (m *besieged) memory(line string) int64 {
	m.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.process.Process.Pid))
	if err != nil {
		m.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), line+":")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		m.Fatalf("the master has ended: %s", b)
	}
	return kib << 10
}

// credentials are a certificate, a token, or nothing.
type credentials struct {
	cert  *tls.Certificate
	token string
}

func (c credentials) tls() *tls.Config {
	t := &tls.Config{InsecureSkipVerify: true} // it is this test's own master
	if c.cert != nil {
		t.Certificates = []tls.Certificate{*c.cert}
	}
	return t
}

// hold opens a connection, sends the head of a request ("METHOD PATH LENGTH", or nothing)
// and some bytes of its body, and reads no answer until the end.
func (m *besieged) hold(ended <-chan struct{}, c credentials, request string, body int) {
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}, Config: c.tls()}
	conn, err := d.DialContext(m.Context(), "tcp", m.address)
	if err != nil {
		return // it need not let everybody in
	}
	defer conn.Close()
	if tcp, ok := conn.(*tls.Conn).NetConn().(*net.TCPConn); ok {
		_ = tcp.SetReadBuffer(4 << 10) // what is not read stays with the master
	}
	if request != "" {
		var method, path string
		var length int
		if _, err := fmt.Sscan(request, &method, &path, &length); err != nil {
			m.Error(err)
		}
		head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: m1\r\nContent-Type: application/json\r\nContent-Length: %d\r\n", method, path, length)
		if c.token != "" {
			head += "Authorization: Bearer " + c.token + "\r\n"
		}
		_ = conn.SetWriteDeadline(time.Now().Add(10 * time.Second))
		_, _ = io.WriteString(conn, head+"\r\n"+strings.Repeat(" ", body)) // it may have been refused
	}
	<-ended
}

// post sends a body of a size that repeats a unit, and reads the answer. An answer that
// comes early ends the sending.
func (m *besieged) post(ctx context.Context, c credentials, path, contentType, head, unit, tail string, size int) (int, []byte, error) {
	d := tls.Dialer{Config: c.tls()}
	conn, err := d.DialContext(ctx, "tcp", m.address)
	if err != nil {
		return 0, nil, err
	}
	defer conn.Close()
	method := http.MethodPost
	if strings.Contains(path, "namespaces") {
		method = http.MethodPut
	}
	n := size / len(unit)
	go func() {
		w := bufio.NewWriterSize(conn, 64<<10)
		fmt.Fprintf(w, "%s %s HTTP/1.1\r\nHost: m1\r\nContent-Type: %s\r\nContent-Length: %d\r\n", method, path, contentType, len(head)+n*len(unit)+len(tail))
		if c.token != "" {
			fmt.Fprintf(w, "Authorization: Bearer %s\r\n", c.token)
		}
		_, _ = w.WriteString("\r\n" + head)
		for range n {
			if _, err := w.WriteString(unit); err != nil {
				return // it was refused
			}
		}
		_, _ = w.WriteString(tail)
		_ = w.Flush()
	}()
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetReadDeadline(deadline)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil // what has come is checked
	}
	return resp.StatusCode, b, err
}
