package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// One pod fails for good in the moment in which another is to be tried again: no pod is left
// that runs for a run which has failed.
func TestNoTryBeginsInARunThatFails(t *testing.T) {
	w := newWorld(t, 2)
	w.put(migrate("long:1", func(j *object.Job) { j.Spec.Manual, j.Spec.Replicas, j.Spec.Retries = true, 2, 1 }))
	w.requestRun("a")
	w.passTime(time.Minute)
	edit(w, ref(object.KindPod, "migrate-1-1"), func(p *object.Pod) { p.Spec.Stop, p.Spec.StopWhy = true, object.StopRequested })
	w.passTime(time.Second)
	node := w.pod("migrate-1-0").Spec.Node
	w.dead[node] = true
	w.setNode(node, object.NodeLost)
	w.passTime(time.Second - 1)
	w.now = w.now.Add(1)
	w.report() // the other one has ended
	w.runUntilIdle()
	if st := w.job().Status; st.Phase != object.JobFailed {
		t.Fatalf("%+v", st)
	}
	for p := range w.view().PodsOf(ref(object.KindJob, "migrate")) {
		if !p.Terminal() && !p.Spec.Stop {
			t.Errorf("the run has failed, and %s goes on", p.Name)
		}
	}
}

// A job has no schedule for some days. What would have come due then was not missed.
func TestScheduleThatComesBack(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	w.waitForPhase(w.commit(one(nightly("done:1"))), object.RevisionHealthy)
	w.waitForPhase(w.commit(one(nightly("done:1", func(j *object.Job) { j.Spec.Schedule, j.Spec.Manual = "", true }))), object.RevisionHealthy)
	w.passTime(3*24*time.Hour + 3*time.Hour + 10*time.Minute)
	w.waitForPhase(w.commit(one(nightly("done:1"))), object.RevisionHealthy)
	w.passTime(time.Hour)
	w.ran(made)
	if c := w.job().Status.Clock; c.Missed != 0 {
		t.Errorf("%+v", c)
	}
}

// A run that waits for the end of another is due, whatever the schedule says from now on.
func TestAnotherScheduleForgetsNoRunThatWaits(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	queued := func(schedule string) *object.Job {
		return nightly("long:1", func(j *object.Job) { j.Spec.Schedule, j.Spec.Overlap = schedule, "queue" })
	}
	w.commit(one(queued("0,2 3 * * *")))
	w.passTime(3*time.Hour + 3*time.Minute)
	w.commit(one(queued("0 5 * * *")))
	w.passTime(time.Hour)
	w.ran(made, "migrate-1-0", "migrate-2-0")
}

// The clock of a master was a year ahead, and is set back: runs go on.
func TestClockThatWasFarAhead(t *testing.T) {
	w := newWorld(t, 2)
	w.commit(one(nightly("done:1")))
	w.passTime(time.Minute)
	right := w.now
	w.now = w.now.Add(365 * 24 * time.Hour)
	w.passTime(4 * time.Hour)
	if n := w.job().Status.Number; n != 1 {
		t.Fatalf("%d runs by the wrong clock", n)
	}
	w.now = right
	w.queue = NewQueue(All())
	w.queue.Seed(w.view())
	w.passTime(4 * time.Hour)
	if n := w.job().Status.Number; n != 2 {
		t.Errorf("%d runs", n)
	}
}

// Runs by the clock that wait for one another leave room for those by hand.
func TestQueueLetsRunsByHandThrough(t *testing.T) {
	w := newWorld(t, 2)
	w.recordPods()
	w.commit(one(nightly("long:1", func(j *object.Job) { j.Spec.Schedule, j.Spec.Overlap = "*/2 * * * *", "queue" })))
	w.passTime(3 * time.Minute)
	w.requestRun("a")
	w.passTime(13 * time.Minute)
	if run, ok := w.job().Status.Find(object.HandRun("a")); !ok || run.Phase != object.JobSucceeded {
		t.Errorf("%+v, %t: %+v", run, ok, w.job().Status.Runs)
	}
}

// A run ends in the moment in which the next one is to take its place: it has succeeded.
func TestReplacedWhenItHasEnded(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	w.commit(one(nightly("done:1", func(j *object.Job) { j.Spec.Schedule, j.Spec.Overlap = "*/2 * * * *", "replace" })))
	w.passTime(2*time.Minute + 500*time.Millisecond)
	w.now = epoch.Add(4 * time.Minute) // no master led meanwhile
	w.report()
	w.runUntilIdle()
	w.passTime(time.Minute)
	w.ran(made, "migrate-1-0", "migrate-2-0")
	if first := w.job().Status.Runs[0]; first.Phase != object.JobSucceeded {
		t.Errorf("%+v", first)
	}
}

// Another name forgets no run by hand that waits.
func TestRenamedJobKeepsRunsByHand(t *testing.T) {
	w := newWorld(t, 2)
	w.commit(one(migrate("long:1", func(j *object.Job) { j.Spec.Manual = true })))
	w.passTime(time.Second)
	w.requestRun("a")
	w.passTime(time.Minute)
	w.requestRun("b")
	old := w.job()
	next := migrate("long:1", func(j *object.Job) { j.Name, j.Spec.Manual = "update", true })
	p := &object.Plan{Stack: "shop", Waves: 1, Changes: []object.PlannedChange{{
		Ref: next.Ref(), From: old.Ref(), Actions: []string{object.ActionUpdate}, Wave: 1,
		Before: object.Any{Object: object.Renamed(old, next.Ref())}, After: object.Any{Object: next},
	}}}
	w.apply(object.CommitPlan(p, w.stack("shop"), 2, "ann", w.now))
	w.passTime(11 * time.Minute)
	job, _ := state.Find[*object.Job](w.view(), next.Ref())
	for _, id := range []string{"a", "b"} {
		if run, ok := job.Status.Find(object.HandRun(id)); !ok || run.Phase != object.JobSucceeded {
			t.Errorf("run %s: %+v, %t", id, run, ok)
		}
	}
}

// Pods of others have names that the job's would have.
func TestTakenNames(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	for _, name := range []string{"migrate-1-0", "migrate-2-1", "migrate-2-0-2"} {
		w.put(job(name, "ok:1", "always"))
	}
	w.put(migrate("exit:1", func(j *object.Job) { j.Spec.Manual, j.Spec.Replicas, j.Spec.Parallel, j.Spec.Retries = true, 2, 1, 2 }))
	w.requestRun("a")
	w.passTime(time.Minute)
	w.ran(made, "migrate-2-0", "migrate-2-0-3", "migrate-2-0-4")
	w.mended = w.now
	w.requestRun("b")
	w.put(job("migrate-3-1", "ok:1", "always"))
	w.passTime(time.Minute)
	w.ran(made, "migrate-2-0", "migrate-2-0-3", "migrate-2-0-4", "migrate-3-0", "migrate-3-1-2")
}

// Time in which no master led does not count against a run: neither while its pod starts,
// nor for its timeout.
func TestOutageDuringARun(t *testing.T) {
	for what, x := range map[string]struct {
		timeout, before time.Duration
	}{
		"a pod that starts": {0, 0},
		"a timeout":         {6 * time.Minute, time.Minute},
	} {
		w := newWorld(t, 2)
		n := w.commit(one(migrate("long:1", func(j *object.Job) { j.Spec.Timeout = object.Duration(x.timeout) })))
		w.reconcile()
		w.reconcile()
		w.bind()
		w.reconcile()
		if x.before > 0 {
			w.passTime(x.before)
		}
		if _, ok := Timed(w.job()); !ok {
			t.Errorf("%s: outages are not recorded for it", what)
		}
		w.keepRecord(func(o *object.Uptime) *object.Uptime { return o.Fail(w.now) })
		w.now = w.now.Add(10 * time.Minute)
		w.keepRecord(func(o *object.Uptime) *object.Uptime { return o.Resume(w.now) })
		w.queue = NewQueue(All())
		w.queue.Seed(w.view())
		w.waitForPhase(n, object.RevisionHealthy)
	}
}

// A sidecar is stopped when the program has failed, and ends with a code of its own.
func TestSidecarIsNotToBlame(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	w.put(migrate("long:1", func(j *object.Job) {
		j.Spec.Manual, j.Spec.Retries, j.Spec.NoRetry = true, 1, []int{3}
		proxy := j.Spec.Pod.Containers[0]
		proxy.Name, proxy.Sidecar = "proxy", true
		j.Spec.Pod.Containers = slices.Insert(j.Spec.Pod.Containers, 0, proxy)
	}))
	w.requestRun("a")
	w.passTime(time.Minute)
	p := w.pod("migrate-1-0")
	ended := p.Clone().(*object.Pod)
	ended.Status.Phase, ended.Status.Reason, ended.Status.Message = object.PodFailed, "error", "container main: ended with exit code 3"
	ended.Status.Containers = []object.ContainerStatus{
		{Name: "proxy", State: "exited", ExitCode: 143, Reason: "error", Message: "ended by signal 15"},
		{Name: "main", State: "exited", ExitCode: 3, Reason: "error", Message: "ended with exit code 3"},
	}
	c := object.Changeset{Author: "test"}
	c.UpdateStatus(p, ended)
	w.apply(c)
	w.dead[p.Spec.Node] = true // it says no more
	w.passTime(time.Minute)
	w.ran(made, "migrate-1-0")
	if st := w.job().Status; st.ExitCode != 3 || !strings.Contains(st.Message, "container main: ended with exit code 3") {
		t.Errorf("exit code %d: %s", st.ExitCode, st.Message)
	}
}

func TestCrashingSidecarDoesNotStopTheWork(t *testing.T) {
	w := newWorld(t, 2)
	w.put(migrate("long:1", func(j *object.Job) {
		proxy := j.Spec.Pod.Containers[0]
		j.Spec.Manual, proxy.Name, proxy.Sidecar = true, "proxy", true
		j.Spec.Pod.Containers = slices.Insert(j.Spec.Pod.Containers, 0, proxy)
	}))
	w.requestRun("a")
	w.passTime(time.Minute)
	for _, main := range []string{"running", "waiting"} {
		p := w.pod("migrate-1-0")
		loops := p.Clone().(*object.Pod)
		loops.Status.Reason = object.ReasonCrashLoop
		loops.Status.Containers = []object.ContainerStatus{
			{Name: "proxy", State: "waiting", Restarts: 5, Reason: object.ReasonCrashLoop},
			{Name: "main", State: main},
		}
		c := object.Changeset{Author: "test"}
		c.UpdateStatus(p, loops)
		w.dead[p.Spec.Node] = true // it says no more
		w.apply(c)
		w.passTime(time.Second)
		if stopped := w.pod(p.Name).Spec.Stop; stopped != (main == "waiting") {
			t.Errorf("with a main container that is %s, the pod is stopped: %t", main, stopped)
		}
	}
}

// Runs by hand that ended long ago wait for nothing.
func TestRunByHandOfLongAgo(t *testing.T) {
	w := newWorld(t, 2)
	w.commit(one(nightly("done:1", func(j *object.Job) { j.Spec.Schedule = "* * * * *" })))
	w.passTime(time.Second)
	w.requestRun("a")
	w.passTime(70 * time.Minute)
	if _, known := w.job().Status.Find(object.HandRun("a")); known {
		t.Fatal("it is still known: the test shows nothing")
	}
	if got := fmt.Sprint(w.job().WaitingByHand()); got != "[]" {
		t.Errorf("%s wait", got)
	}
}

// A run has ended while no master led, and the next one has come due: it is not left out for
// a run that only seems to go on.
func TestRunThatEndedDuringAnOutage(t *testing.T) {
	for _, reported := range []bool{true, false} {
		w := newWorld(t, 2)
		made := w.recordPods()
		w.commit(one(nightly("long:1")))
		w.passTime(3*time.Hour + time.Minute)
		w.keepRecord(func(o *object.Uptime) *object.Uptime { return o.Fail(w.now) })
		w.now = w.now.Add(24 * time.Hour)
		if reported {
			w.report()
		}
		w.queue = NewQueue(All())
		w.queue.Seed(w.view())
		w.reconcile()
		w.report()
		w.reconcile()
		w.keepRecord(func(o *object.Uptime) *object.Uptime { return o.Resume(w.now) })
		w.passTime(time.Hour)
		w.ran(made, "migrate-1-0", "migrate-2-0")
	}
}

// Big images take their time, and so does what runs before the others. What is in trouble
// does not get it.
func TestPodsThatStartSlowly(t *testing.T) {
	init := object.ContainerStatus{Name: "fetch", State: "running"}
	for what, x := range map[string]struct {
		reason     string
		containers []object.ContainerStatus
		timeout    time.Duration
		goesOn     time.Duration // so long at least
		ended      time.Duration // by then, if ever
	}{
		"a big image":           {"", nil, 0, 9 * time.Minute, 11 * time.Minute},
		"no image":              {object.ReasonImagePull, nil, 0, time.Minute, 3 * time.Minute},
		"an init container":     {"", []object.ContainerStatus{init}, 0, time.Hour, 0},
		"one that may not take": {"", []object.ContainerStatus{init}, 20 * time.Minute, 19 * time.Minute, 21 * time.Minute},
	} {
		w := newWorld(t, 1)
		w.put(migrate("long:1", func(j *object.Job) {
			j.Spec.Manual, j.Spec.Timeout = true, object.Duration(x.timeout)
			fetch := j.Spec.Pod.Containers[0]
			fetch.Name, fetch.Ports = "fetch", nil
			j.Spec.Pod.Init = []object.Container{fetch}
		}))
		w.dead["n1"] = true // this test speaks for it
		w.requestRun("a")
		w.runUntilIdle()
		p := w.pod("migrate-1-0")
		starts := p.Clone().(*object.Pod)
		for i := range x.containers {
			x.containers[i].Started = w.now
		}
		starts.Status = object.PodStatus{Phase: object.PodStarting, Since: w.now, Reason: x.reason, Containers: x.containers}
		c := object.Changeset{Author: "test"}
		c.UpdateStatus(p, starts)
		w.apply(c)
		w.passTime(x.goesOn)
		if w.pod("migrate-1-0").Spec.Stop {
			t.Errorf("%s: it is stopped within %s", what, x.goesOn)
		}
		if x.ended == 0 {
			continue
		}
		w.passTime(x.ended - x.goesOn)
		if !w.pod("migrate-1-0").Spec.Stop {
			t.Errorf("%s: it goes on after %s", what, x.ended)
		}
	}
}

// A run is ended whose pod has no node yet.
func TestEndedBeforeItHadANode(t *testing.T) {
	w := newWorld(t, 1)
	made := w.recordPods()
	w.full = true
	w.put(nightly("done:1", func(j *object.Job) { j.Spec.Retries = 2 }))
	w.requestRun("a")
	w.passTime(time.Minute)
	edit(w, ref(object.KindPod, "migrate-1-0"), func(p *object.Pod) { p.Spec.Stop, p.Spec.StopWhy = true, object.StopRequested })
	w.passTime(time.Minute)
	w.ran(made, "migrate-1-0")
	if st := w.job().Status; st.Phase != object.JobFailed || st.Reason != object.ReasonEnded {
		t.Errorf("%+v", st)
	}
}

// A job is taken away and declared again at once: what ran for the one that is gone ends.
func TestDeclaredAnewWhileItRan(t *testing.T) {
	w := newWorld(t, 1)
	w.put(migrate("long:1", func(j *object.Job) { j.Spec.Manual = true }))
	w.requestRun("a")
	w.passTime(time.Minute)
	var gone, back object.Changeset
	gone.Delete(w.job())
	back.Create(migrate("long:1", func(j *object.Job) { j.Spec.Manual = true }))
	w.apply(gone)
	w.apply(back)
	w.passTime(time.Minute)
	if p := w.pod("migrate-1-0"); p != nil && !p.Terminal() {
		t.Errorf("%s goes on: %+v", p.Name, w.job().Status)
	}
}

// A job of which no pod has to succeed has succeeded at once.
func TestJobWithoutPods(t *testing.T) {
	w := newWorld(t, 1)
	made := w.recordPods()
	w.waitForPhase(w.commit(one(migrate("done:1", func(j *object.Job) { j.Spec.Replicas = 0 })), one(web("ok:1", 1, afterJob))), object.RevisionHealthy)
	w.ran(made)
}

// An apply asks for a run, and the next one gives the job a schedule before that has begun.
func TestScheduleBeforeTheRunBegan(t *testing.T) {
	w := newWorld(t, 1)
	made := w.recordPods()
	w.commit(one(migrate("long:1")))
	w.passTime(time.Minute)
	w.commit(one(migrate("long:2")))
	w.reconcile() // the run of before is being stopped
	w.waitForPhase(w.commit(one(nightly("long:2"))), object.RevisionHealthy)
	w.passTime(time.Hour)
	w.ran(made, "migrate-1-0")
	w.waitForPhase(w.commit(one(migrate("long:2")), one(web("ok:1", 1, afterJob))), object.RevisionHealthy) // and no object waits for it
	w.ran(made, "migrate-1-0")
}

// A run waited for room for longer than a pod may take to start: that time begins when it has
// a node.
func TestPlacedLate(t *testing.T) {
	w := newWorld(t, 1)
	w.put(nightly("done:1"))
	w.full = true
	w.requestRun("a")
	w.passTime(50 * time.Minute)
	w.full = false
	edit(w, ref(object.KindPod, "migrate-1-0"), func(p *object.Pod) { p.Labels = map[string]string{"look": "again"} })
	w.bind()
	w.reconcile() // before the node has said anything
	if p := w.pod("migrate-1-0"); p.Spec.Node == "" || p.Spec.Stop {
		t.Errorf("on node %q, stopped: %q", p.Spec.Node, p.Spec.StopWhy)
	}
}

// A node whose clock is an hour behind reports that a pod is starting. The pod still has its whole start deadline.
func TestStartDeadlineWithANodeClockThatIsBehind(t *testing.T) {
	w := newWorld(t, 1)
	w.put(migrate("done:1", func(j *object.Job) { j.Spec.Manual, j.Spec.Retries = true, 0 }))
	w.requestRun("a")
	w.runUntilIdle()
	p := w.pod("migrate-1-0")
	w.dead[p.Spec.Node] = true // it reports nothing else
	starting := p.Clone().(*object.Pod)
	starting.Status = object.PodStatus{Phase: object.PodStarting, Since: w.now.Add(-time.Hour)}
	var c object.Changeset
	c.UpdateStatus(p, starting)
	w.apply(c)

	w.passTime(startDeadline - time.Second)
	if w.pod(p.Name).Spec.Stop {
		t.Fatalf("the pod was stopped before its deadline: %+v", w.job().Status)
	}
	w.passTime(time.Minute)
	if !w.pod(p.Name).Spec.Stop {
		t.Fatalf("the pod was not stopped after its deadline: %+v", w.job().Status)
	}
}
