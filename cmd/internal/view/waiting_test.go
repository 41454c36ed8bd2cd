package view

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// TestProgressSaysWhatTheRevisionWaitsFor: a pod of the revision that runs to its end hides only the
// message that is about such pods.
func TestProgressSaysWhatTheRevisionWaitsFor(t *testing.T) {
	pod := object.Ref{Kind: object.KindPod, Namespace: "default", Name: "seed"}
	for message, shown := range map[string]bool{
		"waits until pod.seed has succeeded":         false,
		"waits for deployment.api of the stack shop": true,
		"waits for node n2":                          true,
	} {
		rev := &object.Revision{
			Spec:   object.RevisionSpec{Number: 2, Waves: 1, Changes: []object.RevisionChange{{Op: object.OpCreate, Ref: pod, Wave: 1, RunsToEnd: true}}},
			Status: object.RevisionStatus{Phase: object.RevisionRunning, Wave: 1, Opened: []object.Ref{pod}, Message: message},
		}
		for _, tty := range []bool{false, true} {
			var out strings.Builder
			if err := NewProgress(&out, Options{TTY: tty}).Update(Rollout{Revision: rev, Now: time.Unix(0, 0)}); err != nil {
				t.Fatal(err)
			}
			if strings.Contains(out.String(), message) != shown {
				t.Errorf("terminal %t: want %q shown: %t, got:\n%s", tty, message, shown, &out)
			}
		}
	}
}
