package ingress

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// scriptedServer answers with fixed bytes, and records the requests that it has received in full.
type scriptedServer struct {
	mu            sync.Mutex
	response, saw string
}

func (s *scriptedServer) start(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go s.serve(c)
		}
	}()
	return l.Addr().String()
}

func (s *scriptedServer) serve(c net.Conn) {
	defer c.Close()
	r, err := http.ReadRequest(bufio.NewReader(c))
	if err != nil {
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Header.Del(requestID)
	s.saw += fmt.Sprintf("%s %s, host %s, %q, %q, trailer %q", r.Method, r.RequestURI, r.Host, r.Header, body, r.Trailer)
	// The last status line gets the header, so that no proxy uses the connection again.
	last := max(0, strings.LastIndex(s.response, "HTTP/1."))
	fmt.Fprint(c, s.response[:last], strings.Replace(s.response[last:], "\r\n", "\r\nConnection: close\r\n", 1))
}

// observe returns what the server and the client see of an exchange through a proxy.
func (s *scriptedServer) observe(t *testing.T, proxy string, x comparedExchange) string {
	onWire := strings.NewReplacer("\n", "\r\n")
	request := cmp.Or(x.request, gets("/"))
	s.mu.Lock()
	s.response, s.saw = onWire.Replace(cmp.Or(x.response, answers("200 OK"))), ""
	s.mu.Unlock()
	c, err := net.Dial("tcp", proxy)
	must(t, err)
	defer c.Close()
	must(t, c.SetDeadline(time.Now().Add(time.Minute)))
	fmt.Fprint(c, onWire.Replace(request))
	client := describeResponse(bufio.NewReader(c), strings.Fields(request)[0])
	s.mu.Lock()
	defer s.mu.Unlock()
	return "server: " + cmp.Or(s.saw, "nothing") + "\nclient: " + client
}

// describeResponse leaves out the texts of the proxies' own errors, and the headers that identify a proxy or a connection.
func describeResponse(from *bufio.Reader, method string) string {
	res, err := http.ReadResponse(from, &http.Request{Method: method})
	if err != nil {
		return "a broken response"
	}
	defer res.Body.Close()
	if res.StatusCode < http.StatusOK {
		return fmt.Sprint(res.StatusCode, " and ", describeResponse(from, method))
	}
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return "a broken response"
	}
	if res.StatusCode >= http.StatusBadRequest && string(body) != "<p>" {
		return fmt.Sprint("the proxy's ", res.StatusCode)
	}
	for _, name := range []string{"Date", "Server", "Connection", requestID} {
		res.Header.Del(name)
	}
	if len(body) > 0 {
		res.Header.Del("Content-Length") // each hop chooses its framing
	}
	return fmt.Sprintf("%d, %q, %q, trailer %q", res.StatusCode, res.Header, body, res.Trailer)
}

//tier:long
func TestExchangesAreThoseOfNginx(t *testing.T) {
	var server scriptedServer
	address := server.start(t)
	other := nginx(t, address)
	if other == "" {
		t.Skip("there is no nginx; make servers installs it")
	}
	w := newShop(t, address, object.IngressPath{Buffer: true})
	for name, x := range comparedExchanges {
		t.Run(name, func(t *testing.T) {
			got := server.observe(t, w.plain(), x)
			want := server.observe(t, other, x)
			if x.because == "" && got != want || !strings.Contains(got, x.instead) {
				t.Errorf("Berth:\n%.900s\nnginx:\n%.900s\n%s %s", got, want, x.because, x.instead)
			}
		})
	}
}
