package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// assertSays checks that a revision waits for a person or node and that its message has a text.
func (w *world) assertSays(n int, text string) {
	w.t.Helper()
	if rev := w.revision(n); !WaitsForPersonOrNode(w.view(), rev) || !strings.Contains(rev.Status.Message, text) {
		w.t.Fatalf("revision %d is %s and says %q, want %q", n, rev.Status.Phase, rev.Status.Message, text)
	}
}

// assertRefused checks that a revision has failed because of the injected fault, after about d.
func (w *world) assertRefused(n int, phase object.RevisionPhase, d time.Duration) {
	w.t.Helper()
	w.waitForPhase(n, phase)
	rev := w.revision(n)
	if took := w.now.Sub(rev.CreatedAt); rev.Status.Reason != object.ReasonRefused || !strings.Contains(rev.Status.Message, "an injected fault") || took < d || took > d+30*time.Second {
		w.t.Fatalf("revision %d failed after %s (%s): %s", n, took, rev.Status.Reason, rev.Status.Message)
	}
}

// refuseWhileRunning refuses what a controller writes until a revision has failed.
func (w *world) refuseWhileRunning(n int, controller string) {
	w.refuse = func(c Controller, _ Result) bool {
		return c.Name() == controller && w.revision(n).Status.Phase == object.RevisionRunning
	}
}

func writes(r Result, k object.Kind) bool {
	return slices.ContainsFunc(r.Changes.Changes, func(c object.Change) bool { return c.Ref.Kind == k && c.Part != object.PartStatus })
}

func TestWorkloadWhoseControllerCannotWriteFails(t *testing.T) {
	short := func(d *object.Deployment) { d.Spec.Update.ProgressDeadline = object.Duration(20 * time.Second) }
	for _, c := range []struct {
		controller string
		o          object.Object
		deadline   time.Duration
	}{
		{"deployment", web("ok:1", 2, short), 20 * time.Second},
		{"replica_set", web("ok:1", 2, short), 20 * time.Second},
		{"stateful_set", db("ok:1", 2, func(s *object.StatefulSet) { s.Spec.Update.ProgressDeadline = object.Duration(time.Minute) }), time.Minute},
		{"job", migrate("done:1"), health.PodDeadline},
	} {
		t.Run(c.controller, func(t *testing.T) {
			w := newWorld(t, 2)
			n := w.commit(one(c.o))
			w.refuseWhileRunning(n, c.controller)
			w.passTime(10 * time.Second)
			if m := w.revision(n).Status.Message; !strings.Contains(m, "an injected fault") {
				t.Errorf("meanwhile the revision says %q", m)
			}
			w.assertRefused(n, object.RevisionReverted, c.deadline)
			w.assertIdle()
		})
	}
}

func TestRefusalInTheMiddleOfARollout(t *testing.T) {
	w := newWorld(t, 2)
	w.waitForPhase(w.commit(one(web("ok:1", 4))), object.RevisionHealthy)
	n := w.commit(one(web("ok:2", 4)))
	w.passTime(time.Second)
	w.refuseWhileRunning(n, "deployment")
	w.assertRefused(n, object.RevisionReverted, health.PodDeadline)
}

func TestRolloutOutsideOfARevisionFailsWhenRefused(t *testing.T) {
	for _, o := range []object.Workload{web("ok:1", 2), db("ok:1", 2)} {
		w := newWorld(t, 2)
		w.waitForPhase(w.commit(one(o)), object.RevisionHealthy)
		healthOf := func() object.Health {
			x, _ := state.Find[object.Workload](w.view(), o.Ref())
			return x.Health()
		}
		change := func(do func(object.Rollout)) {
			edit(w, o.Ref(), func(x object.Workload) { r, _ := x.Rollout(); do(r) })
		}
		w.refuse = func(c Controller, r Result) bool {
			return c.Name() == string(o.Ref().Kind) && writes(r, o.Owns())
		}
		change(func(r object.Rollout) { *r.Restarted = w.now })
		w.passTime(health.ProgressDeadline(o) - time.Second)
		if h := healthOf(); h.State != object.HealthWaits {
			t.Fatalf("%s before the deadline: %+v", o.Ref(), h)
		}
		w.passTime(20 * time.Second)
		if h := healthOf(); h.State != object.HealthFailed || h.Reason != object.ReasonRefused || !strings.Contains(h.Message, "an injected fault") {
			t.Fatalf("%s after the deadline: %+v", o.Ref(), h)
		}
		w.refuse = nil
		change(func(r object.Rollout) { *r.Retries++ })
		w.until("the retry is complete", func(*state.Snapshot) bool { return healthOf().State == object.HealthOK })
		w.assertIdle()
	}
}

func TestPassingRefusalFailsNothing(t *testing.T) {
	for _, controller := range []string{"deployment", "revision"} {
		w := newWorld(t, 2)
		n := w.commit(one(web("ok:1", 2)))
		w.refuseWhileRunning(n, controller)
		w.passTime(health.PodDeadline - 10*time.Second)
		w.refuse = nil
		w.waitForPhase(n, object.RevisionHealthy)
	}
}

func TestControllerThatNeverActs(t *testing.T) {
	w := newWorld(t, 2)
	w.queue = NewQueue(slices.DeleteFunc(All(), func(c Controller) bool { return c.Name() == "deployment" }))
	n := w.commit(one(web("ok:1", 2)))
	w.waitForPhase(n, object.RevisionReverted)
	if m := w.revision(n).Status.Message; !strings.Contains(m, "its controller has not acted") {
		t.Errorf("the revision says %q", m)
	}
}

func TestRefusedWave(t *testing.T) {
	start := func(t *testing.T, refuse func(*world, Result) bool) (*world, int) {
		w := newWorld(t, 2)
		w.refuse = func(c Controller, r Result) bool { return c.Name() == "revision" && refuse(w, r) }
		return w, w.commit(one(configMap("conf", "1")), one(web("ok:1", 1)))
	}
	t.Run("is reverted", func(t *testing.T) {
		w, n := start(t, func(_ *world, r Result) bool { return writes(r, object.KindDeployment) })
		w.assertRefused(n, object.RevisionReverted, health.PodDeadline)
		if w.view().Count(object.KindConfigMap) != 0 {
			t.Error("the first wave was not reverted")
		}
	})
	t.Run("and its revert", func(t *testing.T) {
		w, n := start(t, func(w *world, r Result) bool {
			return writes(r, object.KindDeployment) || w.revision(2) != nil && writes(r, object.KindConfigMap)
		})
		w.assertRefused(n, object.RevisionFailed, 2*health.PodDeadline)
		w.assertRefused(n+1, object.RevisionFailed, health.PodDeadline)
	})
	t.Run("and the start of its revert", func(t *testing.T) {
		w, n := start(t, func(_ *world, r Result) bool {
			return writes(r, object.KindDeployment) || writes(r, object.KindRevision)
		})
		w.assertRefused(n, object.RevisionFailed, 2*health.PodDeadline)
	})
	t.Run("pauses, and continues without the fault", func(t *testing.T) {
		w, n := start(t, func(_ *world, r Result) bool { return writes(r, object.KindDeployment) })
		edit(w, revisionRef("shop", n), func(r *object.Revision) { r.Spec.OnFailure = health.OnPause })
		w.assertRefused(n, object.RevisionPaused, health.PodDeadline)
		w.passTime(time.Hour)
		w.assertSays(n, "an injected fault")
		w.refuse = nil
		w.waitForPhase(n, object.RevisionHealthy)
	})
	t.Run("across changes of leader", func(t *testing.T) {
		w, n := start(t, func(_ *world, r Result) bool { return writes(r, object.KindDeployment) })
		for range 3 {
			w.passTime(35 * time.Second)
			w.queue = NewQueue(All())
			w.queue.Seed(w.view())
		}
		w.assertRefused(n, object.RevisionReverted, health.PodDeadline)
	})
}

func TestRefusedRemovalOfPods(t *testing.T) {
	w := newWorld(t, 2)
	w.waitForPhase(w.commit(one(web("ok:1", 2))), object.RevisionHealthy)
	n := w.commit()
	w.refuseWhileRunning(n, "garbage")
	w.assertRefused(n, object.RevisionReverted, health.PodDeadline)
}

func TestRevisionNamesThePerson(t *testing.T) {
	t.Run("promotion", func(t *testing.T) {
		w := startedSet(t, canary(1))
		n := w.commit(one(db("ok:2", 3, canary(1))))
		w.passTime(time.Hour)
		w.assertSays(n, "berth rollout promote stateful_set/db")
	})
	t.Run("pause", func(t *testing.T) {
		w := newWorld(t, 2)
		w.waitForPhase(w.commit(one(web("ok:1", 2))), object.RevisionHealthy)
		edit(w, ref(object.KindDeployment, "web"), func(d *object.Deployment) { d.Spec.Paused = true })
		n := w.commit(one(web("ok:2", 2)))
		w.passTime(time.Hour)
		w.assertSays(n, "berth rollout resume web")
		edit(w, ref(object.KindDeployment, "web"), func(d *object.Deployment) { d.Spec.Paused = false })
		w.waitForPhase(n, object.RevisionHealthy)
	})
	t.Run("job without a timeout", func(t *testing.T) {
		w := newWorld(t, 2)
		n := w.commit(one(migrate("long:1", func(j *object.Job) { j.Spec.Timeout = 0 })))
		w.passTime(4 * time.Minute)
		w.assertSays(n, "berth rollout abort --stack shop")
		w.waitForPhase(n, object.RevisionHealthy)
	})
}

func TestRevisionNamesTheNode(t *testing.T) {
	t.Run("that is lost", func(t *testing.T) {
		w := startedSet(t)
		w.dead["n2"] = true
		n := w.commit()
		w.passTime(30 * time.Second)
		w.setNodeLost("n2", true)
		w.passTime(11 * time.Second) // a revision looks again after ten
		w.assertSays(n, "berth node remove n2 --off --restore-data")
		w.setNodeLost("n2", false)
		w.waitForPhase(n, object.RevisionHealthy)
	})
	t.Run("that does not stop a pod", func(t *testing.T) {
		w := newWorld(t, 1)
		w.waitForPhase(w.commit(one(job("p", "stubborn:1", "always"))), object.RevisionHealthy)
		n := w.commit(one(job("p", "ok:2", "always")))
		w.passTime(10 * time.Minute)
		w.assertSays(n, "waits for node n1, on which pod p was asked to stop")
		w.mended = w.now
		w.waitForPhase(n, object.RevisionHealthy) // the deadline of the new pod begins only now
	})
	t.Run("when none reports", func(t *testing.T) {
		w := newWorld(t, 1)
		n := w.commit(one(web("never:1", 1)))
		w.passTime(time.Second)
		w.put((*object.Uptime)(nil).Fail(w.now))
		w.passTime(10 * time.Minute)
		w.assertSays(n, "berth get nodes")
	})
}

func TestChangeBehindAFailedJobFails(t *testing.T) {
	w := newWorld(t, 2)
	failed := migrate("exit:1", func(j *object.Job) { j.Stack, j.Spec.Run = "other", "other-1" })
	w.put(failed)
	w.until("the job has failed", func(*state.Snapshot) bool { return w.job().Health().State == object.HealthFailed })
	n := w.commit(one(web("ok:1", 1, afterJob)))
	w.waitForPhase(n, object.RevisionReverted)
	if got := w.revision(n).Status.Object; got != failed.Ref() {
		t.Errorf("the revision failed because of %s", got)
	}
}

func TestScalingAwayAMemberOnALostNode(t *testing.T) {
	for _, want := range []int{2, 1} {
		w := startedSet(t)
		w.setNodeLost("n3", true)
		w.passTime(time.Minute)
		w.waitForPhase(w.commit(one(db("ok:1", want))), object.RevisionHealthy)
		if m := w.set().Status.Rollout.Message; !strings.Contains(m, "db-2 was scaled away") || !strings.Contains(m, "berth node remove n3 --off") {
			t.Errorf("the set says %q", m)
		}
		if p := w.pod("db-2"); p == nil || !p.Spec.Stop || (w.pod("db-1") != nil) != (want == 2) {
			t.Fatalf("with %d members:\n%s", want, w.dump())
		}
		w.setNodeLost("n3", false)
		w.until("the member is gone", func(*state.Snapshot) bool { return w.pod("db-2") == nil && w.set().Status.Rollout.Message == "" })
		w.assertIdle()
	}
}
