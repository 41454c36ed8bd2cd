package released

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestReleasedRequests sends what the clients, nodes and followers of each release have sent to a master of this
// program, whose nodes answer as those of the release did. The master has the state from the end of the recording.
//
//tier:long
func TestReleasedRequests(t *testing.T) {
	eachRecording(t, 1, func(t *testing.T, c *storedCluster, all []*exchange) {
		c.agents = map[string]string{}
		for _, x := range all {
			var r object.Report
			path, _, _ := strings.Cut(x.URI, "?")
			if strings.HasSuffix(path, "/report") && json.Unmarshal(x.request, &r) == nil && r.Status != nil && c.agents[r.Status.Address] == "" {
				c.agents[r.Status.Address] = c.serve(r.Node, pki.RoleNode, c.playback(all, "node"))
			}
		}
		if c.format >= object.StatisticsSince { // Other masters ask for the statistics, which only the stored data has.
			stored := unpackStored(t, c.format, ".tgz")
			c.check(os.Rename(stored.path("master/statistics"), c.path("master/statistics")))
		}
		c.start("master/raft", false)
		sent, planned := map[string]bool{}, 0
		for _, x := range slices.Backward(all) { // the last requests match the state, until earlier writes change it
			key := x.Sender + x.String() + string(x.request)
			if x.Server != "master" || x.route.once || x.Status != http.StatusOK || sent[key] {
				continue
			}
			sent[key] = true
			status, body := c.replay(x)
			if err := x.checkReplay(status, body, c.format); err != nil {
				t.Errorf("%s by %s: %v", x, x.Sender, err)
			}
			if status == http.StatusOK && strings.HasPrefix(x.URI, "/v1/plan") {
				planned++
			}
		}
		if planned == 0 {
			t.Error("the master has made none of the plans")
		}
	})
}

// replay sends a recorded request to the master. Of a watch it returns the first event.
func (c *storedCluster) replay(x *exchange) (status int, body []byte) {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), x.Method, "https://"+c.address+x.URI, bytes.NewReader(x.request))
	c.check(err)
	request.Header = x.RequestHeader.Clone()
	request.Header.Del("Accept-Encoding") // net/http adds it again and decompresses the answer, as it does in each release
	sender := x.Sender
	if x.Role == pki.RoleMaster {
		sender = "m1" // the others are no longer members
	}
	answer, err := c.http(cmp.Or(sender, "admin"), cmp.Or(x.Role, string(object.RoleAdmin))).Do(request)
	c.check(err)
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK && strings.HasPrefix(x.URI, "/v1/watch") {
		body, err = bufio.NewReader(answer.Body).ReadBytes('\n')
	} else {
		body, err = io.ReadAll(answer.Body)
	}
	c.check(err)
	return answer.StatusCode, body
}

// checkReplay returns an error unless a response is one that the release can read, or says that the state has changed.
func (x *exchange) checkReplay(status int, body []byte, format int) error {
	if status != http.StatusOK {
		var r refusal
		if json.Unmarshal(body, &r) == nil && r.Error != nil && isOutdated(r.Error) {
			return nil
		}
		return fmt.Errorf("status %d: %s", status, body)
	}
	if x.route.response != nil {
		return x.route.response(body, format) // it fails for anything that came after the format
	}
	var was, is map[string]json.RawMessage
	if json.Unmarshal(x.response, &was) != nil {
		return nil // text or an archive
	}
	err := json.Unmarshal(body, &is)
	for name := range was {
		if is[name] == nil {
			return fmt.Errorf("the response lacks %q: %s", name, body)
		}
	}
	return err
}

func isOutdated(e *object.Error) bool {
	missingObject := e.Code == object.CodeNotFound && !e.Ref.IsZero() // and not a missing route
	lostAccess := strings.Contains(e.Message, "is not a member") || strings.Contains(e.Message, "no pod on node")
	return missingObject || lostAccess || slices.Contains([]object.Code{object.CodeConflict, object.CodeStale, object.CodeExists, object.CodeGone}, e.Code)
}

// TestPlansWithReleasedMasters runs berth plan against the recorded responses of each release that makes plans. Like
// the release, its stand-in refuses a request with a field or an array length that it does not know.
func TestPlansWithReleasedMasters(t *testing.T) {
	eachRecording(t, 2, func(t *testing.T, c *storedCluster, all []*exchange) {
		known := map[string]bool{}
		for _, x := range all {
			if x.URI == "/v1/plans" && x.Status == http.StatusOK {
				maps.Copy(known, shapeOf(t, x.request))
			}
		}
		address := c.serve("m1", pki.RoleMaster, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(object.FormatHeader, strconv.Itoa(c.format))
			if r.URL.Path == "/v1/status" { // the client asks for the version only to put it into a hint
				http.NotFound(w, r)
				return
			}
			if body, _ := io.ReadAll(r.Body); r.URL.Path == "/v1/plans" {
				for part := range shapeOf(t, body) {
					if !known[part] {
						w.WriteHeader(http.StatusBadRequest)
						json.NewEncoder(w).Encode(refusal{&object.Error{Code: object.CodeInvalid, Message: "the release never sent " + part}})
						return
					}
				}
			}
			c.playback(all, "master")(w, r)
		})
		c.check(pki.Files{Dir: c.path("client")}.SaveIdentity(c.issue("admin", string(object.RoleAdmin))))
		config := client.File{Current: "old", Clusters: map[string]client.Context{"old": {Addresses: []string{address}, CA: "master/pki/ca.crt", Cert: "client/tls.pem"}}}
		c.check(config.Write(c.path("config")))
		env := e2e.Env{"BERTH_CONFIG": c.path("config"), "NO_COLOR": "1", "HOME": c.dir}
		args := []string{"-C", c.path("world"), "plan", "--var", "replicas=4", "--pin-images", "cluster", "--detailed-exitcode"}
		r := e2e.Run(t.Context(), env, args...)
		if r.Code != cli.ExitChanges {
			t.Errorf("berth plan ended with %d", r.Code)
		}
		c.contains(r.Output(), "2 -> 4", "0 to add, 1 to change")

		if c.format == 2 { // the error names a field that came later
			c.check(os.WriteFile(c.path("world/new.hcl"), []byte("pod \"new\" {\n  share_pid = true\n  container \"c\" { image = \"shop/web:1\" }\n}\n"), 0o600))
			c.contains(e2e.Run(t.Context(), env, args...).Stderr, "share_pid of pod.new", "upgrade the masters first")
		}
	})
}

// shapeOf returns the paths of all fields in a request for a plan, and the length of its objects' arrays.
func shapeOf(t *testing.T, body []byte) map[string]bool {
	var request struct {
		_       struct{} `cbor:",toarray"`
		Head    []byte
		Objects [][][]any
	}
	var head any
	if err := cmp.Or(object.Decode(body, &request), json.Unmarshal(request.Head, &head)); err != nil {
		t.Errorf("no release can read the request: %v", err)
	}
	shape := map[string]bool{}
	var add func(path string, v any)
	add = func(path string, v any) {
		shape[path] = true
		switch v := v.(type) {
		case map[string]any:
			for name, member := range v {
				add(path+"."+name, member)
			}
		case []any:
			for _, element := range v {
				add(path, element)
			}
		}
	}
	add("request", head)
	for _, o := range slices.Concat(request.Objects...) {
		add(fmt.Sprintf("object[%d]", len(o)), o)
	}
	return shape
}

// playback answers each request with the last recorded response to the same method and path.
func (c *storedCluster) playback(all []*exchange, server string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, x := range slices.Backward(all) {
			if path, _, _ := strings.Cut(x.URI, "?"); x.Server == server && x.Method == r.Method && path == r.URL.Path {
				w.Header().Set("Content-Type", x.ResponseHeader.Get("Content-Type"))
				w.WriteHeader(x.Status)
				w.Write(x.response)
				return
			}
		}
		c.t.Errorf("no %s of the release has received %s %s", server, r.Method, r.URL)
		http.NotFound(w, r)
	}
}

// serve runs a server with a certificate of the stored CA, and returns its address.
func (c *storedCluster) serve(name, role string, h http.HandlerFunc) string {
	s := httptest.NewUnstartedServer(h)
	s.Listener = tls.NewListener(s.Listener, c.identity(name, role).ServerTLS())
	s.Start()
	c.t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}
