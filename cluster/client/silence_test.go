package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

// besideHangingMaster returns a client that asks a master first which hangs after it has sent some text, and
// then one that sends an answer.
func besideHangingMaster(t *testing.T, before, answer string) *Client {
	t.Helper()
	c := newCluster(t, "ours")
	hanging := c.serve(c.identity("m1", pki.RoleMaster).ServerTLS(), func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if before != "" {
			_, _ = io.WriteString(w, before)
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
		panic(http.ErrAbortHandler) // a return would send an answer
	})
	working := c.serve(c.identity("m2", pki.RoleMaster).ServerTLS(), func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, answer)
	})
	k, err := New(Config{Addrs: []string{hanging, working}, TLS: c.identity("n1", pki.RoleNode).ClientTLS(pki.RoleMaster, "")})
	if err != nil {
		t.Fatal(err)
	}
	begin(k, hanging)
	t.Cleanup(k.Close)
	return k
}

func TestReportsLeaveAHangingMaster(t *testing.T) {
	k := besideHangingMaster(t, "", `{"format":3}`)
	hanging := k.masters.order(false)[0]
	k.answerTime, k.secondTry = time.Hour, 50*time.Millisecond
	if answer, err := k.Report(within(t, time.Minute), object.Report{Node: "n1"}); err != nil || answer.Format != 3 {
		t.Fatalf("the report returned %+v and %v, want the answer of the other master", answer, err)
	}
	if k.masters.order(false)[0] == hanging {
		t.Error("the next report would begin with the hanging master")
	}
}

func TestMovedWatchResumesAtAnotherMaster(t *testing.T) {
	k := besideHangingMaster(t, `{"index":1,"op":"synced"}`+"\n", `{"index":2,"op":"bookmark"}`+"\n")
	k.maxSilence = time.Hour
	err := k.Watch(within(t, time.Minute), WatchOptions{}, func(e object.WatchEvent) error {
		if e.Index == 2 {
			return io.EOF
		}
		if k.secondTry = time.Hour; k.MoveWatches() {
			t.Error("a watch that is receiving data was moved")
		}
		k.secondTry = 0
		k.MoveWatches()
		return nil
	})
	if err != io.EOF {
		t.Fatal(err)
	}
}

func TestWatchesLeaveAHangingMaster(t *testing.T) {
	for name, before := range map[string]string{"before its answer": "", "after a line": `{"index":1,"op":"synced"}` + "\n"} {
		t.Run(name, func(t *testing.T) {
			k := besideHangingMaster(t, before, `{"index":2,"op":"bookmark"}`+"\n")
			k.answerTime, k.maxSilence = 200*time.Millisecond, 200*time.Millisecond
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			arrived := errors.New("the line of the other master has arrived")
			err := k.Watch(ctx, WatchOptions{}, func(e object.WatchEvent) error {
				if e.Index == 2 {
					return arrived
				}
				return nil
			})
			if !errors.Is(err, arrived) {
				t.Fatal(err)
			}
		})
	}
}

func TestShortDeadlinesLeaveAHangingMaster(t *testing.T) {
	k := besideHangingMaster(t, "", `{"data":{"from":"m2"}}`)
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := k.Content(short, "default", "a"); !object.IsCode(err, object.CodeTimeout) {
		t.Fatalf("the first request returned %v, want a timeout", err)
	}
	long, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if data, err := k.Content(long, "default", "a"); err != nil || data["from"] != "m2" {
		t.Fatalf("the second request returned %v and %v, want the answer of the other master", data, err)
	}
}
