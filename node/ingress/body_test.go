package ingress

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const shop = "shop.example"

func podWith(t *testing.T, handler http.HandlerFunc) string {
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// newShop serves one pod at a path, whose name and service it sets.
func newShop(t *testing.T, address string, p object.IngressPath, change ...func(*Config)) *world {
	dir := t.TempDir()
	w := newWorld(t, append(change, func(c *Config) { c.Dir = dir })...)
	p.Path, p.Service = "/", "web"
	w.service("web", map[string]string{"web-old-0": address})
	w.ingress("shop", simple(shop, p))
	w.apply()
	return w
}

func (w *world) changeShop(edit func(*object.IngressSpec)) {
	spec := w.ingresses["shop"].Spec
	edit(&spec)
	w.ingress("shop", spec)
	w.apply()
}

// upload is a POST whose body the test sends.
type upload struct {
	net.Conn
	t *testing.T
}

func (w *world) beginUpload(size int) upload {
	c, err := net.Dial("tcp", w.plain())
	must(w.t, err)
	w.t.Cleanup(func() { c.Close() })
	must(w.t, c.SetDeadline(time.Now().Add(2*time.Minute)))
	fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", shop, size)
	return upload{c, w.t}
}

func (u upload) send(size int) { _, _ = u.Write(make([]byte, size)) }

func (u upload) wantStatus(status int) io.Reader {
	u.t.Helper()
	res, err := http.ReadResponse(bufio.NewReader(u), nil)
	must(u.t, err)
	u.t.Cleanup(func() { res.Body.Close() })
	if res.StatusCode != status {
		u.t.Fatalf("got status %d, want %d", res.StatusCode, status)
	}
	return res.Body
}

func TestSlowUploadOccupiesNoWorker(t *testing.T) {
	var worker sync.Mutex
	w := newShop(t, podWith(t, func(w http.ResponseWriter, r *http.Request) {
		worker.Lock()
		defer worker.Unlock()
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n)
	}), object.IngressPath{Buffer: true})
	u := w.beginUpload(3_000_000)
	u.send(2_000_000)
	waitFor(t, "the upload is on the disk", func() bool { _, disk := w.s.spool.Used(); return disk > 0 })
	w.get(shop, "/").want(t, 200, "0")
	u.send(1_000_000)
	if got, _ := io.ReadAll(u.wantStatus(200)); string(got) != "3000000" {
		t.Errorf("the pod has read %s bytes", got)
	}
	waitFor(t, "the room is free", func() bool { memory, disk := w.s.spool.Used(); return memory+disk == 0 })
}

func TestBufferedBodyThatFailsReachesNoPod(t *testing.T) {
	untouched := podWith(t, func(http.ResponseWriter, *http.Request) { t.Error("the pod got a request") })
	impatient := newShop(t, untouched, object.IngressPath{Buffer: true}, func(c *Config) { c.bodyStall = 10 * time.Millisecond })
	impatient.beginUpload(10).wantStatus(http.StatusRequestTimeout)

	w := newShop(t, untouched, object.IngressPath{Buffer: true})
	cut := w.beginUpload(10)
	must(t, cut.Conn.(*net.TCPConn).CloseWrite())
	cut.wantStatus(http.StatusBadRequest)

	w.changeShop(func(s *object.IngressSpec) { s.BodyLimit = 3 })
	w.get(shop, "/", func(r *http.Request) {
		r.Method, r.Body = http.MethodPost, io.NopCloser(strings.NewReader("chunked"))
	}).want(t, 413, "too large")
}

func TestResponseMayBeginBeforeTheRequestEnds(t *testing.T) {
	const part, parts = 10_000, 10
	w := newShop(t, podWith(t, func(w http.ResponseWriter, r *http.Request) {
		c := http.NewResponseController(w)
		_ = c.EnableFullDuplex()
		for range parts {
			_, _ = io.CopyN(struct{ io.Writer }{w}, r.Body, part)
			_ = c.Flush()
		}
	}), object.IngressPath{})
	u := w.beginUpload(part * parts)
	u.send(part)
	body := u.wantStatus(200)
	for range parts - 1 {
		_, err := io.CopyN(io.Discard, body, part)
		must(t, err)
		u.send(part)
	}
	if n, err := io.Copy(io.Discard, body); n != part || err != nil {
		t.Errorf("the last part has %d bytes: %v", n, err)
	}
}

func TestEarlyRefusalReachesTheClient(t *testing.T) {
	refuses := podWith(t, func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprint(c, "HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
		c.Close()
	})
	for _, buffer := range []bool{false, true} {
		w := newShop(t, refuses, object.IngressPath{Buffer: buffer})
		for range 30 {
			u := w.beginUpload(1 << 20)
			go u.send(1 << 20)
			u.wantStatus(413)
		}
	}
}
