// Package wiretap records what the servers of a release receive and send. record.sh copies it into the source of
// the release. For each exchange it writes NAME.json, NAME.in and NAME.out to the directory $WIRETAP.
package wiretap

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// file is the path of a file to which each write appends, so that nothing is lost if the process is killed.
type file string

func (f file) Write(b []byte) (int, error) {
	out, err := os.OpenFile(string(f), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		panic(err)
	}
	defer out.Close()
	return out.Write(b)
}

func newName(server string) file {
	return file(filepath.Join(os.Getenv("WIRETAP"), fmt.Sprintf("%d-%s", time.Now().UnixNano(), server)))
}

type conn struct {
	net.Conn
	in   io.Reader
	name file
}

func (c conn) Read(b []byte) (int, error)  { return io.TeeReader(c.in, c.name+".in").Read(b) }
func (c conn) Write(b []byte) (int, error) { return io.MultiWriter(c.name+".out", c.Conn).Write(b) }

// Conn records a connection that does not carry HTTP.
func Conn(server string, c net.Conn) net.Conn { return conn{c, c, newName(server)} }

// Handler records the requests of a handler.
func Handler(server string, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := &exchange{w: w, name: newName(server), Server: server, Method: r.Method, URI: r.URL.RequestURI(), RequestHeader: r.Header.Clone()}
		if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
			subject := r.TLS.PeerCertificates[0].Subject
			x.Sender, x.Role = subject.CommonName, subject.Organization[0]
		}
		if r.Body != http.NoBody {
			r.Body = io.NopCloser(io.TeeReader(r.Body, x.name+".in"))
		}
		h.ServeHTTP(x, r)
		x.save(http.StatusOK)
	})
}

type exchange struct {
	w    http.ResponseWriter
	name file

	Server, Sender, Role, Method, URI string
	Status                            int
	RequestHeader, ResponseHeader     http.Header
}

func (x *exchange) save(status int) {
	if x.Status == 0 {
		x.Status, x.ResponseHeader = status, x.w.Header()
		_ = json.NewEncoder(x.name + ".json").Encode(x)
	}
}

func (x *exchange) Header() http.Header         { return x.w.Header() }
func (x *exchange) Unwrap() http.ResponseWriter { return x.w }
func (x *exchange) Flush()                      { _ = http.NewResponseController(x.w).Flush() }

func (x *exchange) WriteHeader(status int) {
	x.save(status)
	x.w.WriteHeader(status)
}

func (x *exchange) Write(b []byte) (int, error) {
	x.save(http.StatusOK)
	return io.MultiWriter(x.name+".out", x.w).Write(b)
}

func (x *exchange) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	x.save(http.StatusSwitchingProtocols)
	raw, buffered, err := http.NewResponseController(x.w).Hijack()
	if err != nil {
		return nil, nil, err
	}
	c := conn{raw, io.MultiReader(io.LimitReader(buffered, int64(buffered.Reader.Buffered())), raw), x.name}
	return c, bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c)), nil
}
