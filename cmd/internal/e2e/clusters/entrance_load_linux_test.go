package clusters

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netns"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// client returns an HTTP client that finds every host at the node.
func (n ingressNode) client(t *http.Transport) *http.Client {
	t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(n.address, port))
	}
	n.c.t.Cleanup(t.CloseIdleConnections)
	return &http.Client{Transport: t, Timeout: e2e.Patience}
}

// post sends a request that the client does not repeat if its connection breaks.
func post(c *http.Client, url string, body io.Reader, want string) error {
	res, err := c.Post(url, "text/plain", body)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	got, err := io.ReadAll(res.Body)
	if err == nil && (res.StatusCode != http.StatusOK || string(got) != want) {
		return fmt.Errorf("%s: %s", res.Status, got)
	}
	return err
}

// resolve sends one query from the node's network to its DNS server.
func (n ingressNode) resolve(network string) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		ns, err := netns.GetFromName(n.c.name + "-" + n.host)
		if err == nil {
			defer ns.Close()
			err = netns.Set(ns)
		}
		var m *dns.Msg
		if err == nil {
			m, _, err = (&dns.Client{Net: network, Timeout: e2e.Patience}).Exchange(new(dns.Msg).SetQuestion("echo.default.svc.cluster.local.", dns.TypeA), n.resolver+":53")
		}
		if err == nil && len(m.Answer) == 0 {
			err = fmt.Errorf("no address: %s", dns.RcodeToString[m.Rcode])
		}
		done <- err
	}()
	return <-done
}

// requests returns a request of each sort that the node serves.
func (n ingressNode) requests() map[string]func() error {
	web := func(t *http.Transport, url, text string) func() error {
		c := n.client(t)
		return func() error { return post(c, url, strings.NewReader(text), text) }
	}
	port := func(network string) func() error {
		return func() error { _, err := echoWithin(network+"://"+n.address+":7000", e2e.Patience); return err }
	}
	return map[string]func() error{
		"HTTP":            web(&http.Transport{DisableKeepAlives: true}, "http://site.test/", "hello"),
		"HTTP keep-alive": web(&http.Transport{}, "http://site.test/", "hello"),
		"HTTPS":           web(&http.Transport{DisableKeepAlives: true}, "https://site.test/", "hello"),
		"HTTP/2":          web(&http.Transport{ForceAttemptHTTP2: true}, "https://site.test/", "hello"),
		"a pod's alias":   web(&http.Transport{DisableKeepAlives: true}, "http://site.test/resolve/my_echo", ""),
		"TCP port":        port("tcp"),
		"UDP port":        port("udp"),
		"DNS over UDP":    func() error { return n.resolve("udp") },
		"DNS over TCP":    func() error { return n.resolve("tcp") },
	}
}

// entranceLoad repeats the requests of ingress nodes, and fails the test if one of them fails.
type entranceLoad struct {
	c        *realCluster
	answered map[string]*atomic.Int64
	stop     func()
}

func (c *realCluster) loadEntrances(nodes []ingressNode) *entranceLoad {
	ctx, cancel := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	l := &entranceLoad{c: c, answered: map[string]*atomic.Int64{}, stop: func() { cancel(); clients.Wait() }}
	c.t.Cleanup(l.stop)
	all := map[string]func() error{}
	for _, n := range nodes {
		site := n.requests()["HTTP"] // a datagram would be dropped before the node knows a pod
		c.eventually(n.host+" serves the site", func() (string, bool) { err := site(); return fmt.Sprint(err), err == nil })
		for name, request := range n.requests() {
			all[n.host+", "+name] = request
		}
	}
	for name, request := range all {
		c.eventually(name+" works", func() (string, bool) { err := request(); return fmt.Sprint(err), err == nil })
	}
	for name, request := range all {
		count := new(atomic.Int64)
		l.answered[name] = count
		clients.Go(func() {
			var slowest time.Duration
			for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
				began := time.Now()
				if err := request(); err != nil {
					c.t.Errorf("%s, at %s: %v", name, began.Format(time.StampMilli), err)
					return
				}
				slowest = max(slowest, time.Since(began))
				count.Add(1)
			}
			c.t.Logf("%s: %d answers, the slowest after %s", name, count.Load(), slowest.Round(time.Millisecond))
		})
	}
	return l
}

// awaitProgress waits until each client has got some more answers.
func (l *entranceLoad) awaitProgress() {
	l.c.t.Helper()
	goals := map[string]int64{}
	for name, count := range l.answered {
		goals[name] = count.Load() + 5
	}
	for name, goal := range goals {
		l.c.eventually(name+" gets answers", func() (string, bool) { return "", l.c.t.Failed() || l.answered[name].Load() >= goal })
	}
	if l.c.t.Failed() {
		l.c.t.Fatal(l.c.logs())
	}
}
