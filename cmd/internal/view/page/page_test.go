package page

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/view/dashboard"
)

func server(t *testing.T) *Server {
	t.Helper()
	return New(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7480}, noCluster{})
}

// noCluster is a source that has nothing.
type noCluster struct{ Source }

func (noCluster) Cards(context.Context, dashboard.Selection, func(map[string]any) error) error {
	return nil
}

func (noCluster) Details(context.Context, string, func(dashboard.Section) error) error {
	return errors.New("does not exist")
}

// Only the browser that was given the address sees the cluster; no other page, no
// other name for this machine, and no other user of it.
func TestDoor(t *testing.T) {
	s := server(t)
	_, token, _ := strings.Cut(s.URL(), "#")
	tests := []struct {
		name, method, path, host, origin, token string
		want                                    int
	}{
		{"the page", "GET", "/", "127.0.0.1:7480", "", "", 200},
		{"its other name", "GET", "/berth.js", "localhost:7480", "", "", 200},
		{"a name that somebody pointed here", "GET", "/", "evil.example:7480", "", "", 421},
		{"another port", "GET", "/", "127.0.0.1:80", "", "", 421},
		{"data without the token", "GET", "/data/details?of=node/n1", "127.0.0.1:7480", "", "", 401},
		{"data with another", "GET", "/data/details?of=node/n1", "127.0.0.1:7480", "", "x" + token, 401},
		{"data", "GET", "/data/details?of=node/n1", "127.0.0.1:7480", "", token, 200},
		{"data for another page", "GET", "/data/details?of=node/n1", "127.0.0.1:7480", "http://127.0.0.1:8000", token, 403},
		{"data for no page", "GET", "/data/details?of=node/n1", "127.0.0.1:7480", "null", token, 403},
		{"a write", "POST", "/data/details", "127.0.0.1:7480", "http://127.0.0.1:7480", token, 405},
	}
	for _, x := range tests {
		t.Run(x.name, func(t *testing.T) {
			r := httptest.NewRequestWithContext(t.Context(), x.method, x.path, nil)
			r.Host = x.host
			if x.origin != "" {
				r.Header.Set("Origin", x.origin)
			}
			if x.token != "" {
				r.Header.Set("Authorization", "Bearer "+x.token)
			}
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			if w.Code != x.want {
				t.Errorf("%d %s, want %d", w.Code, w.Body, x.want)
			}
			if w.Header().Get("Content-Security-Policy") != policy || w.Header().Get("Access-Control-Allow-Origin") != "" {
				t.Errorf("headers: %v", w.Header())
			}
		})
	}
}

// oneHead is a source whose cards go on for ever.
type oneHead struct {
	noCluster
	asked dashboard.Selection
}

func (o *oneHead) Cards(_ context.Context, selected dashboard.Selection, each func(map[string]any) error) error {
	o.asked = selected
	for {
		if err := each(map[string]any{"head": map[string]string{"title": "well"}, "pod/shop/web": 1}); err != nil {
			return err
		}
	}
}

// A hidden tab holds no connection: it gets the headline and the response ends.
func TestHead(t *testing.T) {
	source := &oneHead{}
	s := New(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7480}, source)
	_, token, _ := strings.Cut(s.URL(), "#")
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/data/head?namespace=a&namespace=b&filter=web", nil)
	r.Host = "127.0.0.1:7480"
	r.Header.Set("Authorization", "Bearer "+token)
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	if w.Code != http.StatusOK || w.Body.String() != `{"title":"well"}`+"\n" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if want := (dashboard.Selection{Namespaces: []string{"a", "b"}, Filter: "web"}); !reflect.DeepEqual(source.asked, want) {
		t.Errorf("%+v was asked for", source.asked)
	}
}

// A browser that has seen something gets what has changed since, and what is gone.
func TestNews(t *testing.T) {
	seen := map[string]sent{}
	for _, x := range []struct {
		cards map[string]any
		want  string
	}{
		{map[string]any{"a": 1, "b": 2}, `{"a":1,"b":2}`},
		{map[string]any{"a": 1, "b": 2}, ""},
		{map[string]any{"a": 1, "c": 3}, `{"b":null,"c":3}`},
	} {
		if line, err := news(seen, x.cards); err != nil || string(line) != x.want {
			t.Errorf("%v: %s %v, want %s", x.cards, line, err, x.want)
		}
	}
}

// The page loads nothing from elsewhere and runs no script but its own file.
func TestFiles(t *testing.T) {
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.Host = "127.0.0.1:7480"
	server(t).ServeHTTP(w, r)
	if m := regexp.MustCompile(`(?i)(src|href)="[a-z]*:?//|<script>| on[a-z]+=| style=`).FindString(w.Body.String()); m != "" {
		t.Errorf("index.html has %q", m)
	}
	scripts, err := fs.Glob(embedded, "files/*.js")
	if err != nil || len(scripts) == 0 {
		t.Fatal(scripts, err)
	}
	for _, name := range scripts { // one after another would come late
		if name = path.Base(name); !strings.Contains(w.Body.String(), `"`+name+`"`) {
			t.Errorf("index.html does not name %s, so that it is loaded only when another script asks for it", name)
		}
	}
}
