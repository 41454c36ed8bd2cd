package ui

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view/dashboard"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// openDashboard follows a cluster as `berth ui` does. It returns the serial number of the
// login's certificate, and a function that logs in again.
func openDashboard(t *testing.T, c *clustertest.Cluster) (d *feed, serial string, logIn func() string) {
	t.Helper()
	dir := t.TempDir()
	config := filepath.Join(dir, "config")
	logIn = func() string {
		c.WriteIdentity(dir, "ann", object.RoleAdmin)
		f := client.File{Current: "test", Clusters: map[string]client.Context{"test": {Addresses: c.Addresses(), CA: "ca.crt", Cert: "tls.pem"}}}
		if err := f.Write(config); err != nil {
			t.Fatal(err)
		}
		return serialOf(t, filepath.Join(dir, "tls.pem"))
	}
	serial = logIn()
	s := &cli.Session{Ctx: t.Context(), Stdout: io.Discard, Stderr: io.Discard, Flags: &cli.Globals{}, Env: func(name string) string {
		return map[string]string{"BERTH_CONFIG": config, "HOME": dir}[name]
	}}
	cl, err := s.Connect()
	if err != nil {
		t.Fatal(err)
	}
	d = newFeed(s, cl)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- d.run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("it ended with %v", err)
		}
	})
	return d, serial, logIn
}

// shows waits until the page's headline or a problem has a text.
func shows(t *testing.T, d *feed, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	found := errors.New("found")
	last := ""
	err := d.Cards(ctx, dashboard.Selection{}, func(cards map[string]any) error {
		b := new(strings.Builder)
		if err := display.JSONLine(b, cards); err != nil {
			return err
		}
		if last = b.String(); strings.Contains(last, text) {
			return found
		}
		return nil
	})
	if !errors.Is(err, found) {
		t.Fatalf("the page never had %q: %v\n%s", text, err, last)
	}
}

// A page outlives its login: it says what is wrong and goes on with the next one.
func TestPageOutlivesItsLogin(t *testing.T) {
	c := clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 2})
	d, serial, logIn := openDashboard(t, c)
	shows(t, d, "on 2 of 2 nodes")
	if _, err := c.Client().Delete(t.Context(), object.Ref{Kind: object.KindCertificate, Name: serial}, 0); err != nil {
		t.Fatal(err)
	}
	shows(t, d, "The login of this page has expired")
	shows(t, d, "on 2 of 2 nodes") // what there was stays
	logIn()
	shows(t, d, `"title":"All is well"`)
}

// What outages took does not count when a rollout is held against its plan: the page knows them.
func TestPageKnowsOutages(t *testing.T) {
	c := clustertest.Start(t, clustertest.Options{Masters: 1})
	d, _, _ := openDashboard(t, c)
	ref := object.Ref{Kind: object.KindUptime, Name: object.UptimeName}
	c.Eventually("the page knows of an outage", func() bool {
		if _, there := c.Snapshot().Get(ref); !there {
			cs := object.Changeset{Author: "master/m1", Time: time.Now()}
			cs.Create((*object.Uptime)(nil).Resume(time.Now()))
			_, _ = c.Propose(t.Context(), cs) // the master may have been faster
		}
		now, _ := d.now()
		return now != nil && slices.ContainsFunc(now.Objects, func(o object.Object) bool { return o.Ref() == ref })
	})
}

// Masters of the first release refuse a watch of kinds that they do not know: the page then
// follows those that they know.
func TestPageOfOlderMasters(t *testing.T) {
	master := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name := range strings.SplitSeq(r.URL.Query().Get("kinds"), ",") {
			if k, err := object.ParseKind(name); err != nil || k.Since() > 1 {
				w.WriteHeader(http.StatusBadRequest)
				_ = json.NewEncoder(w).Encode(&object.Error{Code: object.CodeInvalid, Message: "there is no kind " + name})
				return
			}
		}
		n := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}}
		for _, e := range []object.WatchEvent{{Op: object.WatchCreate, Ref: n.Ref(), Object: object.Any{Object: n}}, {Op: object.WatchSynced, Index: 1}} {
			_ = json.NewEncoder(w).Encode(e)
		}
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(master.Close)
	cl, err := client.New(client.Config{Addrs: []string{master.Listener.Addr().String()}, TLS: master.Client().Transport.(*http.Transport).TLSClientConfig})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	d := newFeed(&cli.Session{Ctx: t.Context(), Flags: &cli.Globals{}, Env: func(string) string { return "" }}, cl)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- d.watch(ctx) }()
	shows(t, d, "on 0 of 1 node")
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// Each section of the details comes for itself; of one that fails, the others are there.
func TestDetails(t *testing.T) {
	c := clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 1, Agents: true})
	web := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}}
	object.SetDefaults(&web.Spec)
	main := object.Container{Name: "web", Image: "app:1"}
	object.SetDefaults(&main)
	web.Spec.Pod.Labels, web.Spec.Pod.Containers = map[string]string{"app": "web"}, []object.Container{main}
	if _, err := c.Apply(t.Context(), c.Client(), "shop", &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "shop"}}, web); err != nil {
		t.Fatal(err)
	}
	d, _, _ := openDashboard(t, c)
	shows(t, d, "1 of 1 pod ready")
	pods := d.podsOf(web.Ref())
	if len(pods) != 1 {
		t.Fatalf("%d pods", len(pods))
	}
	got, titles := map[string]dashboard.Section{}, 0
	err := d.Details(t.Context(), pods[0].Ref().String(), func(s dashboard.Section) error {
		if s.Text == "" {
			titles++
		} else {
			got[s.Title] = s
		}
		return nil
	})
	if err != nil || titles != 5 || len(got) != 5 {
		t.Fatalf("%v, %d titles, %+v", err, titles, got)
	}
	if s := got["Description"]; s.Error || !strings.Contains(s.Text, "Node:") {
		t.Errorf("%+v", s)
	}
	if s := got["Why it is on this node"]; s.Error || !strings.Contains(s.Text, "n1") {
		t.Errorf("%+v", s)
	}
	if s := got["Used and requested"]; s.Error || !strings.Contains(s.Text, pods[0].Name) || !strings.Contains(s.Text, "REQUESTED") {
		t.Errorf("%+v", s)
	}
	if s := got["Last lines of the log"]; !s.Error {
		t.Errorf("%+v", s)
	}
	if err := d.Details(t.Context(), "secret/shop/db", nil); !object.IsCode(err, object.CodeForbidden) {
		t.Errorf("a secret: %v", err)
	}
}

// serialOf returns the serial number of a certificate's file, as the masters have it.
func serialOf(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := pki.Leaf(b)
	if err != nil {
		t.Fatal(err)
	}
	return pki.Serial(leaf)
}

// The problems of the nodes' disks come from their measurements.
func TestNewPageHasTheUsageOfNodes(t *testing.T) {
	d, _, _ := openDashboard(t, clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 1}))
	d.patience = time.Minute
	shown := errors.New("shown")
	err := d.Cards(t.Context(), dashboard.Selection{}, func(map[string]any) error {
		if now, _ := d.now(); len(now.Usage.Nodes) != 1 {
			t.Errorf("the first cards are based on %+v", now.Usage)
		}
		return shown
	})
	if !errors.Is(err, shown) {
		t.Fatal(err)
	}
}
