package inspect

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// The server responds only when it has all requests, so a command that sends one after another cannot finish.
func TestReadsShareOneRoundTrip(t *testing.T) {
	web := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "web"}}
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "web-0", Owner: web.Ref()}, Spec: object.PodSpec{Node: "n1"}}
	for name, c := range map[string]struct {
		run      func(*cli.Session, *client.Client, object.Ref) error
		requests int32
	}{"describe": {new(DescribeCmd).describe, 1}, "why": {new(WhyCmd).why, 3}} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			all := make(chan struct{})
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if requests.Add(1) == c.requests {
					close(all)
				}
				select {
				case <-all:
				case <-r.Context().Done():
				}
				switch out := json.NewEncoder(w); path.Base(r.URL.Path) {
				case "related":
					_ = out.Encode(object.Page{Items: []object.Any{{Object: web}, {Object: pod}}})
				default:
					_ = out.Encode(object.Page{})
				}
			}))
			defer server.Close()
			cl, err := client.New(client.Config{Addrs: []string{server.URL}, TLS: server.Client().Transport.(*http.Transport).TLSClientConfig})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s := &cli.Session{Ctx: ctx, Stdout: io.Discard, Stderr: io.Discard, Env: func(string) string { return "" }, Flags: new(cli.Globals)}
			if err := c.run(s, cl, web.Ref()); err != nil || requests.Load() != c.requests {
				t.Errorf("got %d requests and the error %v, want %d at once", requests.Load(), err, c.requests)
			}
		})
	}
}

// Older masters have no route for related objects, and may ignore the parameter of. This one also has no
// templates, which a grant for deployments does not cover.
func TestDescribeWithOlderMasters(t *testing.T) {
	meta := func(k object.Kind, name string, owner object.Ref) object.Meta {
		return object.Meta{Kind: k, Namespace: "default", Name: name, Owner: owner}
	}
	lists := map[string][]object.Any{}
	var web *object.Deployment
	for _, name := range []string{"db", "web"} {
		web = &object.Deployment{Meta: meta(object.KindDeployment, name, object.Ref{})}
		set := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, name, web.Ref())}
		pod := &object.Pod{Meta: meta(object.KindPod, name, set.Ref()), Spec: object.PodSpec{Pod: new(object.PodTemplate)}}
		for plural, o := range map[string]object.Object{
			"replica_sets": set, "pods": pod,
			"events": &object.Event{Meta: meta(object.KindEvent, name, object.Ref{}), Spec: object.EventSpec{About: pod.Ref()}},
		} {
			lists[plural] = append(lists[plural], object.Any{Object: o})
		}
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name := path.Base(r.URL.Path); name == "web" {
			_ = json.NewEncoder(w).Encode(web)
		} else if items, ok := lists[name]; ok && r.URL.Query().Get("expand") != "false" {
			_ = json.NewEncoder(w).Encode(object.Page{Items: items})
		} else {
			http.Error(w, `{"error":{"code":"not_found","message":"there is no such route"}}`, http.StatusNotFound)
		}
	}))
	defer server.Close()
	cl, err := client.New(client.Config{Addrs: []string{server.URL}, TLS: server.Client().Transport.(*http.Transport).TLSClientConfig})
	if err != nil {
		t.Fatal(err)
	}
	d, err := Describe(t.Context(), &cli.Session{Ctx: t.Context()}, cl, web.Ref())
	if err != nil || len(d.Pods) != 1 || d.Pods[0].Name != "web" || d.Pods[0].Spec.Pod == nil || len(d.Events) != 1 || d.Events[0].Name != "web" {
		t.Errorf("got %+v and the error %v, want the pod web with its template and its event", d, err)
	}
}
