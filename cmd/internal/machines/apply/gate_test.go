package apply

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

func TestStatusOfThePreviousAgentDoesNotCount(t *testing.T) {
	node := &object.Node{Status: object.NodeStatus{Condition: object.NodeReady, Version: "0.1.0"}}
	now := time.Now()

	var restarted agentStart
	for i, look := range []struct{ answers, reported bool }{{true, false}, {false, false}, {true, false}, {true, true}, {false, false}} {
		now = now.Add(timing.Suspicion)
		if got := restarted.hasReported(node, look.answers, now); got != look.reported {
			t.Errorf("check %d: reported = %t", i+1, got)
		}
	}

	upgraded := agentStart{newVersion: "0.2.0"}
	if upgraded.hasReported(node, true, now) {
		t.Error("the status of the previous version counts")
	}
	node.Status.Version = "0.2.0"
	if !upgraded.hasReported(node, true, now) {
		t.Error("the status of the new version does not count")
	}
}

func TestTimeoutNamesTheLastReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &run{Execution: Execution{Progress: io.Discard, Timeout: time.Minute}}
		checks := 0
		err := r.await(t.Context(), func(ctx context.Context) ([]string, error) {
			checks++
			switch checks {
			case 1:
				return nil, &object.Error{Code: object.CodeNoLeader, Message: "no leader"}
			case 2:
				return []string{"node b is not ready"}, nil
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if !object.IsCode(err, object.CodeTimeout) || !strings.Contains(err.Error(), "node b is not ready") {
			t.Errorf("got %v", err)
		}
	})
}
