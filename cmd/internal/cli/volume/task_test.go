package volume

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestWaitForRestartedPods(t *testing.T) {
	pod := func(s object.PodStatus) []*object.Pod { return []*object.Pod{{Status: s}} }
	ready, starting, blocked := pod(object.PodStatus{Ready: true}), pod(object.PodStatus{}), pod(object.PodStatus{Reason: object.ReasonVolume})
	for name, c := range map[string]struct {
		do            string
		before, after []*object.Pod
		done          bool
		unready       int
	}{
		"blocked pod has no successor yet":     {object.VolumeRestore, blocked, nil, false, 0},
		"blocked pod starts":                   {object.VolumeRestore, blocked, starting, false, 1},
		"blocked pod is repaired":              {object.VolumeRestore, blocked, ready, true, 0},
		"blocked pod waits for another volume": {object.VolumeRestore, blocked, blocked, true, 1},
		"ready pod has to become ready":        {object.VolumeRestore, ready, blocked, false, 1},
		"snapshot repairs nothing":             {object.VolumeSnapshot, starting, starting, true, 1},
	} {
		if unready, done := restarted(c.do, c.before, c.after, 0); done != c.done || len(unready) != c.unready {
			t.Errorf("%s: done is %t, and %d pods are not ready", name, done, len(unready))
		}
	}
}

func TestWaitForTheSuccessorOfAStoppingPod(t *testing.T) {
	stopping := []*object.Pod{{Spec: object.PodSpec{Stop: true}}}
	for name, c := range map[string]struct {
		returning int
		after     []*object.Pod
		done      bool
	}{
		"it is scaled away":      {0, nil, true},
		"no successor yet":       {1, nil, false},
		"its successor starts":   {1, []*object.Pod{{}}, false},
		"its successor is ready": {1, []*object.Pod{{Status: object.PodStatus{Ready: true}}}, true},
	} {
		if _, done := restarted(object.VolumeSnapshot, stopping, c.after, c.returning); done != c.done {
			t.Errorf("%s: done is %t", name, done)
		}
	}
}
