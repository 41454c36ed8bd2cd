package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func autoscaled(s *object.StatefulSet) {
	s.Spec.Autoscale = &object.Autoscale{Min: 1, Max: 9, RequestsPerSecond: 10}
}

// scaleSet writes a decision of the autoscaler.
func (w *world) scaleSet(members int) {
	set := w.set()
	status := set.Status
	status.Rollout.Scale = &object.ScaleStatus{Replicas: members, From: set.Replicas(), At: w.now}
	var c object.Changeset
	c.SetStatus(set, &status)
	w.apply(c)
}

func TestMembersThatAutoscalingAddsWaitForTheRollout(t *testing.T) {
	w := startedSet(t, autoscaled)
	n := w.commit(one(db("ok:2", 3, autoscaled, canary(1))))
	w.waitForMembers("0 ok:1 n1, 1 ok:1 n2, 2 ok:2 n3")
	w.passTime(time.Minute)
	w.scaleSet(5)
	w.assertMembersStay("0 ok:1 n1, 1 ok:1 n2, 2 ok:2 n3, 3 ok:1 n1, 4 ok:1 n2", time.Hour)
	edit(w, ref(object.KindStatefulSet, "db"), func(s *object.StatefulSet) {
		if err := object.Promote(s); err != nil {
			t.Fatal(err)
		}
	})
	w.waitForPhase(n, object.RevisionHealthy)
	w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3, 3 ok:2 n1, 4 ok:2 n2")
}

func TestMembersThatAutoscalingAddsDoNotGetAFailedVersion(t *testing.T) {
	w := startedSet(t, autoscaled)
	w.commit(one(db("never:2", 3, autoscaled, func(s *object.StatefulSet) { s.Spec.Start = "together" })))
	w.waitForMembers("0 ok:1 n1, 1 ok:1 n2, 2 never:2 n3!")
	w.scaleSet(4)
	w.assertMembersStay("0 ok:1 n1, 1 ok:1 n2, 2 never:2 n3!, 3 ok:1 n1", 30*time.Second)
}
