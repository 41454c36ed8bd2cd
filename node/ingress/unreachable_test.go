package ingress

import (
	"net"
	"net/http"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/berthdev/berth/cluster/object"
)

func TestUnreachablePodIsAvoidedUntilItAnswers(t *testing.T) {
	w := newForwarding(t, "tcp") // only for its unused address
	w.service("web", map[string]string{"web-1-0": pod(t, "x"), "web-1-1": w.at.String()})
	path := to("/", "web")
	path.Retries = 0
	w.ingress("shop", simple("shop.example", path))
	w.apply()
	failed := 0
	for range 20 {
		if w.get("shop.example", "/").StatusCode != http.StatusOK {
			failed++
		}
	}
	if failed != 1 {
		t.Errorf("%d of 20 requests went to the unreachable pod, want 1", failed)
	}
	l, err := net.Listen("tcp", w.at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { _ = http.Serve(l, http.NotFoundHandler()) }()
	waitFor(t, "the pod gets requests again", func() bool { return w.get("shop.example", "/").StatusCode == http.StatusNotFound })
}

func TestUnreachablePodIsAvoidedAtForwardedPorts(t *testing.T) {
	f := newForwarding(t, "tcp")
	f.service("app", map[string]string{"a": tcpPod(t, "a"), "b": newForwarding(t, "tcp").at.String()})
	f.forward(object.IngressSpec{})
	for range 10 {
		asks(t, f.dial(), "a")
	}
	if n := testutil.ToFloat64(f.s.metrics.retries); n != 1 {
		t.Errorf("%v of 10 connections tried the unreachable pod, want 1", n)
	}
}

// The pod takes a request on an open connection, and then neither answers nor accepts connections.
func TestSilentPodIsAvoided(t *testing.T) {
	w := newForwarding(t, "tcp")
	l, err := net.Listen("tcp", w.at.String())
	if err != nil {
		t.Fatal(err)
	}
	w.service("web", map[string]string{"web-1-0": w.at.String()})
	w.ingress("shop", simple("", to("/", "web")))
	w.apply()
	client, err := net.Dial("tcp", w.plain())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, _ = client.Write([]byte("GET / HTTP/1.1\r\nHost: h\r\n\r\n"))
	silent, err := l.Accept()
	if l.Close(); err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	// A further request would reveal the failure itself, so the test has to look inside.
	waitFor(t, "the pod is avoided", w.s.table.Load().list[0].upstreams[0].unreachable.Load)
}
