package ingress

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/machine"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/berthdev/berth/cluster/object"
)

// roleWorld is a node whose label tests set and remove.
type roleWorld struct {
	*world // only for its objects
	role   *Role
	at     string // where the node listens when it is an ingress node
}

func newRoleWorld(t *testing.T, always bool) *roleWorld {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0") // a port that is free
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().String()
	l.Close()
	w := &roleWorld{world: newWorld(t, func(c *Config) { c.HTTP, c.HTTPS = nil, nil }), at: at}
	w.role, err = OpenRole("n1", always, Config{HTTP: []string{at}, Dir: filepath.Join(t.TempDir(), "ingress"), Secrets: w.secrets, Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.role.Purge() })
	return w
}

// label applies a view in which the node's label has a value; other nodes have it always.
func (w *roleWorld) label(value string) {
	w.t.Helper()
	node := func(name, value string) *object.Node {
		return &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name, Labels: map[string]string{object.LabelIngress: value}}}
	}
	v := w.view()
	v.Nodes = []*object.Node{node("n0", "true"), node("n1", value), node("n2", "true")}
	if err := w.role.Apply(w.t.Context(), v); err != nil {
		w.t.Fatal(err)
	}
}

// status returns the status of the answer, or 0 if the connection fails.
func (w *roleWorld) status() int {
	res, err := w.client.Get("http://" + w.at + "/")
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	io.Copy(io.Discard, res.Body)
	return res.StatusCode
}

// TestTheLabelMakesAnIngressNode: a node serves while it has the label, and the masters'
// view is all that it goes by.
func TestTheLabelMakesAnIngressNode(t *testing.T) {
	w := newRoleWorld(t, false)
	w.service("web", map[string]string{"web-1-0": pod(t, "web-1-0")})
	w.ingress("shop", simple("", to("/", "web")))
	if err := w.role.Apply(t.Context(), &object.NetworkView{}); err != nil || w.role.current() != nil {
		t.Fatalf("serves before the masters have told: %v", err)
	}
	for round, value := range []string{"", "true", "false", "true", ""} {
		w.label(value)
		if value != "true" {
			if w.role.current() != nil {
				t.Fatalf("round %d: serves with the label %q", round, value)
			}
			waitFor(t, "the port to be free", func() bool { return w.status() == 0 })
			continue
		}
		waitFor(t, "an answer of a pod", func() bool {
			if _, err := w.role.Ensure(t.Context()); err != nil { // the one before may not have ended
				t.Log(err)
			}
			return w.status() == http.StatusOK
		})
		waitFor(t, "the traffic to be counted", func() bool {
			all := w.role.Traffic()
			return len(all) == 1 && all[0].Set == "web-1" && all[0].Requests > 0
		})
	}
	if n := w.role.Traffic(); n != nil {
		t.Errorf("traffic of a node that serves nothing: %v", n)
	}
}

// TestANodeLosesItsLabel: requests under way are answered, and secrets do not stay.
func TestANodeLosesItsLabel(t *testing.T) {
	if testing.Short() || !machine.Privileged() {
		t.Skip("a file system in memory needs root")
	}
	w := newRoleWorld(t, false)
	w.role.cfg.Memory = filepath.Join(t.TempDir(), "memory")
	begun, release := make(chan struct{}), make(chan struct{})
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(begun)
		<-release
		io.WriteString(w, "whole")
	}))
	t.Cleanup(slow.Close)
	w.service("web", map[string]string{"web-1-0": slow.Listener.Addr().String()})
	spec := simple("", to("/", "web"))
	w.ingress("shop", spec)
	locked := simple("locked.example", to("/", "web"))
	locked.BasicAuth = &object.BasicAuth{Secret: "people", Realm: "x"}
	w.ingress("locked", locked)
	w.reads("locked", "people", map[string]string{"ann": "$2a$04$x"})
	w.label("true")
	waitFor(t, "the secret to be kept in memory", func() bool {
		kept, _ := filepath.Glob(filepath.Join(w.role.cfg.Memory, "*@locked"))
		return len(kept) == 1
	})
	answer := make(chan string, 1)
	go func() {
		res, err := http.Get("http://" + w.at + "/")
		if err != nil {
			answer <- err.Error()
			return
		}
		defer res.Body.Close()
		b, _ := io.ReadAll(res.Body)
		answer <- string(b)
	}()
	select {
	case <-begun:
	case <-time.After(2 * time.Minute):
		t.Fatal("the request does not reach the pod")
	}
	w.label("")
	waitFor(t, "the port to be free", func() bool { return w.status() == 0 })
	close(release)
	if got := <-answer; got != "whole" {
		t.Errorf("the request under way ended with %q", got)
	}
	waitFor(t, "the secrets to be gone", func() bool {
		_, err := os.Stat(w.role.cfg.Memory)
		return errors.Is(err, os.ErrNotExist)
	})
}

// TestIngressNodeByFlag: --ingress serves whatever the label says.
func TestIngressNodeByFlag(t *testing.T) {
	w := newRoleWorld(t, true)
	if got := w.status(); got != 0 { // it would take requests from its predecessor, and answer them with 404
		t.Errorf("before the first view: %d", got)
	}
	w.service("web", map[string]string{"web-1-0": pod(t, "web-1-0")})
	w.ingress("shop", simple("", to("/", "web")))
	w.label("")
	if got := w.status(); got != http.StatusOK {
		t.Errorf("without the label: %d", got)
	}
	if err := w.role.Close(); err != nil {
		t.Error(err)
	}
	if got := w.status(); got != 0 {
		t.Errorf("after Close: %d", got)
	}
}
