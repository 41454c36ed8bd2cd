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
	}{"describe": {new(DescribeCmd).describe, 5}, "why": {new(WhyCmd).why, 7}} {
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
				case "web":
					_ = out.Encode(web)
				case "pods":
					_ = out.Encode(object.Page{Items: []object.Any{{Object: pod}}})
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
