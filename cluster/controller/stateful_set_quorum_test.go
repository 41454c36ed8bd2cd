package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// failProbe makes a member unready. Its node reports nothing further.
func (w *world) failProbe(name string) {
	p := w.pod(name)
	w.dead[p.Spec.Node] = true
	status := p.Status
	status.Ready, status.Since = false, w.now
	c := object.Changeset{Author: "nodes"}
	c.SetStatus(p, &status)
	w.apply(c)
}

func TestUpdateKeepsMembersThatMissTheReplacedOne(t *testing.T) {
	w := startedSet(t)
	w.commit(one(db("never:2", 3, func(s *object.StatefulSet) { s.Spec.Update.ProgressDeadline = object.Duration(time.Hour) })))
	w.waitForMembers("0 ok:1 n1, 1 ok:1 n2, 2 never:2 n3!")
	w.failProbe("db-0")
	w.passTime(2 * unreadyPatience)
	if w.pod("db-0").Spec.Stop {
		t.Fatalf("db-0 is stopped while the update has db-2 down: %s", w.dump())
	}

	w.commit(one(db("never:3", 3)))
	w.passTime(time.Second)
	if !w.pod("db-0").Spec.Stop {
		t.Fatalf("a further apply does not replace db-0: %s", w.dump())
	}
}

func TestUpdateKeepsWaitingWhenASecondNodeIsLost(t *testing.T) {
	w := startedSet(t)
	w.setNodeLost("n2", true)
	w.passTime(time.Minute)
	update := w.commit(one(db("ok:2", 3)))
	w.passTime(time.Minute)

	first := w.pod("db-0")
	w.setNodeLost("n3", true)
	w.passTime(10 * time.Minute)
	if now := w.pod("db-0"); now.Spec.Stop || now.Created != first.Created {
		t.Fatalf("the update has stopped the last member: %s", w.dump())
	}

	w.setNodeLost("n2", false)
	w.setNodeLost("n3", false)
	w.waitForPhase(update, object.RevisionHealthy)
}
