package view

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestStackStateFollowsItsRevert(t *testing.T) {
	for phase, want := range map[object.RevisionPhase]string{object.RevisionRunning: "reverting", object.RevisionHealthy: "reverted", object.RevisionFailed: "failed"} {
		revert := &object.Revision{Spec: object.RevisionSpec{Cause: object.CauseRevert}, Status: object.RevisionStatus{Phase: phase}}
		if got := stackState(&object.Stack{}, revert); got != want {
			t.Errorf("with a %s revert, the state is %q, want %q", phase, got, want)
		}
	}
}
