package api_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/profile"
)

// wantProfile fails unless data is a compressed profile with samples of the given type.
func wantProfile(t *testing.T, data []byte, err error, sampleType string) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	if plain, err := io.ReadAll(z); err != nil || !contains(plain, sampleType) {
		t.Errorf("the profile has no samples of the type %s: %v", sampleType, err)
	}
}

// adminAt returns an administrator who knows only one master.
func (w *world) adminAt(master int) *client.Client {
	return w.at(client.Config{Addrs: w.addrs[master : master+1], Reason: "slow plans", TLS: w.identity("ann", "admin").ClientTLS(pki.RoleMaster, "")})
}

func TestMasterProfilesNeedNoLeaderAndAreRecordedOnce(t *testing.T) {
	w := newWorld(t, "m1", "m2")
	for _, c := range []struct {
		options            client.ProfileOptions
		sampleType, detail string
	}{
		{client.ProfileOptions{Duration: 10 * time.Millisecond}, "nanoseconds", "m2, cpu for 10ms"},
		{client.ProfileOptions{Type: "heap"}, "inuse_space", "m2, heap"},
		{client.ProfileOptions{Type: "allocs"}, "alloc_space", "m2, allocs"},
		{client.ProfileOptions{Type: "goroutine"}, "goroutine", "m2, goroutine"},
	} {
		w.setLeader("")
		for master := range w.addrs {
			data, err := w.adminAt(master).MasterProfile(t.Context(), "m2", c.options)
			wantProfile(t, data, err, c.sampleType)
		}
		w.setLeader("m1")
		recorded := 0
		for _, e := range w.trail(object.AuditQuery{Action: "master profile"}) {
			if e.Detail == c.detail && e.Who == "ann" && e.Reason == "slow plans" && e.Result == object.AuditDone {
				recorded++
			}
		}
		if recorded != 2 {
			t.Errorf("two requests for %q have %d entries in the audit log", c.detail, recorded)
		}
	}
}

func (w *world) setLeader(name string) {
	w.shared.mu.Lock()
	defer w.shared.mu.Unlock()
	w.shared.leader = name
}

func TestCPUProfileEndsWithItsClient(t *testing.T) {
	w := newWorld(t, "m1", "m2")
	short := client.ProfileOptions{Duration: time.Millisecond}
	// await requests short profiles until the answer has the code. The empty code stands for success.
	await := func(code object.Code) {
		t.Helper()
		k, deadline := w.adminAt(0), time.Now().Add(time.Minute)
		for {
			_, err := k.MasterProfile(t.Context(), "m2", short)
			if err == nil && code == "" || err != nil && object.IsCode(err, code) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("the last answer was %v, want the code %q", err, code)
			}
		}
	}
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	k, ended := w.adminAt(0), make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil { // a short profile may be running
			_, _ = k.MasterProfile(ctx, "m2", client.ProfileOptions{Duration: profile.MaxDuration})
		}
	}()
	await(object.CodeConflict)
	disconnect()
	<-ended
	await("")
}

func TestNodeProfiles(t *testing.T) {
	w := newWorld(t, "m1")
	agent := w.agent("n1", func(rw http.ResponseWriter, r *http.Request) {
		if err := profile.Serve(rw, r); err != nil || r.URL.Path != profile.AgentPath {
			t.Errorf("%s: %v", r.URL, err)
		}
	})
	w.write(readyNode("n1", agent))
	data, err := w.admin().NodeProfile(t.Context(), "n1", client.ProfileOptions{Type: "heap"})
	wantProfile(t, data, err, "inuse_space")
	entries := w.trail(object.AuditQuery{Action: "node profile"})
	if len(entries) != 1 || entries[0].Detail != "heap" || len(entries[0].Objects) != 1 || entries[0].Objects[0].Name != "n1" {
		t.Errorf("the audit log has %+v", entries)
	}
}

func TestProfileErrors(t *testing.T) {
	w := newWorld(t, "m1")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { // a machine that closes every connection
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			c.Close()
		}
	}()
	w.write(readyNode("old", w.agent("old", http.NotFound)), readyNode("away", l.Addr().String()))
	w.shared.mu.Lock()
	w.shared.masters = append(w.shared.masters, object.Master{Name: "away", API: l.Addr().String()})
	w.shared.mu.Unlock()

	admin, planner := w.admin(), w.as("pat", "planner")
	heap := client.ProfileOptions{Type: "heap"}
	for _, c := range []struct {
		fetch   func(context.Context, string, client.ProfileOptions) ([]byte, error)
		name    string
		options client.ProfileOptions
		code    object.Code
		message string
	}{
		{planner.MasterProfile, "m1", heap, object.CodeForbidden, "needs admin"},
		{planner.NodeProfile, "old", heap, object.CodeForbidden, "needs admin"},
		{admin.MasterProfile, "m9", heap, object.CodeNotFound, `there is no master "m9"`},
		{admin.NodeProfile, "n9", heap, object.CodeNotFound, "does not exist"},
		{admin.MasterProfile, "away", heap, object.CodeUnavailable, "master away does not answer"},
		{admin.NodeProfile, "away", heap, object.CodeUnavailable, "node away does not answer"},
		{admin.NodeProfile, "old", heap, object.CodeInvalid, "node old runs an older release"},
		{admin.MasterProfile, "m1", client.ProfileOptions{Type: "mutex"}, object.CodeInvalid, `"mutex" is not a type of profile`},
		{admin.MasterProfile, "m1", client.ProfileOptions{Type: "heap", Duration: time.Second}, object.CodeInvalid, "is taken at one moment"},
		{admin.MasterProfile, "m1", client.ProfileOptions{Duration: profile.MaxDuration + time.Second}, object.CodeInvalid, "not a valid duration"},
		{admin.MasterProfile, "m1", client.ProfileOptions{Duration: -time.Second}, object.CodeInvalid, "not a valid duration"},
	} {
		_, err := c.fetch(t.Context(), c.name, c.options)
		if !object.IsCode(err, c.code) || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%s, %+v: got %v, want %s with %q", c.name, c.options, err, c.code, c.message)
		}
	}
}
