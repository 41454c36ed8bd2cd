package view

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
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
			if err := NewProgress(&out, display.Options{TTY: tty}).Update(Rollout{Revision: rev, Now: time.Unix(0, 0)}); err != nil {
				t.Fatal(err)
			}
			if strings.Contains(out.String(), message) != shown {
				t.Errorf("terminal %t: want %q shown: %t, got:\n%s", tty, message, shown, &out)
			}
		}
	}
}

// A revert makes a workload stable again, which does not complete the change that it has taken back.
func TestProgressCompletesNoRevertedChange(t *testing.T) {
	const revertCreated = 20
	for version, complete := range map[uint64]bool{revertCreated - 1: true, revertCreated + 1: false} {
		d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "web", Version: version}}
		d.Status.Phase, d.Status.Observed = object.RolloutStable, version
		changes := []object.RevisionChange{{Op: object.OpUpdate, Ref: d.Ref(), Wave: 1}} // without objects, as in a watch
		rev := &object.Revision{
			Spec:   object.RevisionSpec{Number: 2, Waves: 1, Changes: changes},
			Status: object.RevisionStatus{Phase: object.RevisionReverting, Wave: 1, Opened: []object.Ref{d.Ref()}},
		}
		revert := &object.Revision{
			Meta: object.Meta{Kind: object.KindRevision, Name: "a-3", Created: revertCreated},
			Spec: object.RevisionSpec{Number: 3, Cause: object.CauseRevert, Changes: changes},
		}
		var out strings.Builder
		if err := NewProgress(&out, display.Options{}).Update(Rollout{Revision: rev, Objects: []object.Object{d, revert}, Now: time.Unix(0, 0)}); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(out.String(), "complete") != complete {
			t.Errorf("with the deployment at version %d:\n%s", version, &out)
		}
	}
}

// A rollout that stops to keep its minimum availability has not failed.
func TestProgressDistinguishesPausesFromFailures(t *testing.T) {
	web := object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: "web"}
	for reason, want := range map[string]string{object.ReasonPromise: "deployment.web: Paused after ", "crash_loop": "deployment.web: Failed after "} {
		rev := &object.Revision{
			Spec:   object.RevisionSpec{Number: 2, Waves: 1, Changes: []object.RevisionChange{{Op: object.OpUpdate, Ref: web, Wave: 1}}},
			Status: object.RevisionStatus{Phase: object.RevisionPaused, Wave: 1, Opened: []object.Ref{web}, Object: web, Reason: reason},
		}
		var out strings.Builder
		if err := NewProgress(&out, display.Options{}).Update(Rollout{Revision: rev, Now: time.Unix(0, 0)}); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), want) {
			t.Errorf("reason %s: want %q, got:\n%s", reason, want, &out)
		}
	}
}

// A client can see the failure of a workload before its revision does. The error that follows has the cause in both cases.
func TestFoldedProgressLeavesTheCauseToTheError(t *testing.T) {
	web := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "web"}}
	web.Status.Phase, web.Status.Message = object.RolloutFailed, "ended 3 times"
	running := &object.Revision{
		Spec:   object.RevisionSpec{Number: 2, Waves: 1, Changes: []object.RevisionChange{{Op: object.OpUpdate, Ref: web.Ref(), Wave: 1}}},
		Status: object.RevisionStatus{Phase: object.RevisionRunning, Wave: 1, Opened: []object.Ref{web.Ref()}},
	}
	failed := *running
	failed.Status.Phase, failed.Status.Object, failed.Status.Message = object.RevisionFailed, web.Ref(), web.Status.Message

	var out strings.Builder
	g := NewProgress(&out, display.Options{Fold: true})
	for _, rev := range []*object.Revision{running, &failed} {
		if err := g.Update(Rollout{Revision: rev, Objects: []object.Object{web}, Now: time.Unix(0, 0)}); err != nil {
			t.Fatal(err)
		}
	}
	if text := out.String(); strings.Count(text, "Failed after") != 1 || strings.Contains(text, web.Status.Message) {
		t.Errorf("want one line for the failure, without its cause, got:\n%s", text)
	}
}
