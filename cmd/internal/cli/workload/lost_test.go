package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// connectTo returns a client of a master that responds with what answer encodes.
func connectTo(t *testing.T, answer func(*json.Encoder, *http.Request) error) *client.Client {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := answer(json.NewEncoder(w), r); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	cl, err := client.New(client.Config{Addrs: []string{server.URL}, TLS: server.Client().Transport.(*http.Transport).TLSClientConfig})
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

func jobWith(status object.JobStatus) *object.Job {
	status.Number = 1
	return &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "shop", Name: "backfill"}, Status: status}
}

func failedJob(reason string) *object.Job {
	return jobWith(object.JobStatus{Phase: object.JobFailed, Ended: time.Unix(1, 0), Reason: reason, Message: "the cause"})
}

func TestLogsOfAJobWithoutPods(t *testing.T) {
	cl := connectTo(t, func(out *json.Encoder, _ *http.Request) error {
		return out.Encode(object.WatchEvent{Index: 1, Op: object.WatchSynced})
	})
	atTry := func(try int) *object.Job {
		return jobWith(object.JobStatus{Phase: object.JobRunning, Begun: 1, Open: []object.JobTry{{Try: try}}})
	}
	for name, c := range map[string]struct {
		job           *object.Job
		follow, fails bool
		want          string
	}{
		"lost":           {job: failedJob(object.ReasonNodeLost), fails: true, want: "run 1 was lost: the cause"},
		"lost, followed": {job: failedJob("gone"), follow: true, fails: true, want: "run 1 was lost: the cause"},
		"stopped":        {job: failedJob(object.ReasonEnded), fails: true, want: "the cause"},
		"retrying":       {job: atTry(2), fails: true, want: "an earlier pod"},
		"starting":       {job: atTry(1), want: "no log yet"},
		"never run":      {job: jobWith(object.JobStatus{}), want: "No pod"},
	} {
		var stderr strings.Builder
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		err := logsOfJob(&cli.Session{Ctx: ctx, Stderr: &stderr}, cl, c.job, client.LogOptions{Follow: c.follow})
		cancel()
		said := fmt.Sprint(stderr.String(), err)
		deniesRun := c.fails && strings.Contains(said, "No pod")
		if (err != nil) != c.fails || !strings.Contains(said, c.want) || deniesRun {
			t.Errorf("%s: printed %q and returned %v, want %q", name, stderr.String(), err, c.want)
		}
	}
}

func TestRunReplacesALostPod(t *testing.T) {
	for name, c := range map[string]struct {
		reason                  string
		failures, jobs, deleted int32
	}{
		"lost once":       {object.ReasonNodeLost, 1, 2, 1},
		"always lost":     {object.ReasonNodeLost, 9, 3, 3},
		"ended by a user": {object.ReasonEnded, 1, 1, 1},
	} {
		running := jobWith(object.JobStatus{Phase: object.JobRunning, Open: []object.JobTry{{Pod: "backfill-1-0"}}})
		var jobs, deleted, polls atomic.Int32
		jobs.Store(1)
		cl := connectTo(t, func(out *json.Encoder, r *http.Request) error {
			fails := jobs.Load() <= c.failures
			switch {
			case r.Method == http.MethodPost:
				jobs.Add(1)
			case r.Method == http.MethodDelete:
				deleted.Add(1)
				return out.Encode(object.Written{})
			case strings.Contains(r.URL.Path, "/pods/"):
				pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: "backfill-1-0"}}
				pod.Status.Containers = []object.ContainerStatus{{Reason: object.ReasonAwaitsCommand}}
				if fails {
					pod.Status.Phase = object.PodLost
				}
				return out.Encode(pod)
			case fails && polls.Add(1) > 1: // at first, the job lags behind its pod
				return out.Encode(failedJob(c.reason))
			}
			return out.Encode(running)
		})
		x := &oneOff{s: &cli.Session{Ctx: t.Context(), Stderr: io.Discard}, cl: cl, job: running}
		_, err := x.place()
		if (err == nil) != (c.jobs > c.failures) || jobs.Load() != c.jobs || deleted.Load() != c.deleted {
			t.Errorf("%s: %d jobs, %d deleted, error %v; want %d and %d", name, jobs.Load(), deleted.Load(), err, c.jobs, c.deleted)
		}
	}
}
