package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// ending is what becomes of containers that end by themselves, by the name of their image:
// works-20s ends with 0 after 20 s, fails-20s with 1 and is not started again, dies-8s ends
// with 1 after 8 s, again and again, dies-8s-once only once. It returns when something next
// changes, and false for other images.
func ending(image string, began, now time.Time, st *object.PodStatus, c *object.ContainerStatus) (time.Time, bool) {
	kind, _, _ := strings.Cut(image, ":")
	part := strings.Split(kind, "-")
	if len(part) < 2 {
		return time.Time{}, false
	}
	runs, err := time.ParseDuration(part[1])
	if err != nil {
		return time.Time{}, false
	}
	st.Phase, st.Started = object.PodRunning, began
	for pause := time.Second; ; pause *= 2 {
		end := began.Add(runs)
		if now.Before(end) || c.Restarts > 0 && len(part) > 2 {
			st.Ready, st.ReadySince, c.Ready, c.Started, c.State = true, began, true, began, "running"
			if c.Restarts >= 3 {
				st.Reason = object.ReasonCrashLoop
			}
			if c.Restarts > 0 && len(part) > 2 {
				return time.Time{}, true
			}
			return end, true
		}
		c.State, c.Started, c.Finished, st.Since = "exited", began, end, end
		switch part[0] {
		case "works":
			st.Phase = object.PodSucceeded
			return time.Time{}, true
		case "fails":
			st.Phase, c.ExitCode = object.PodFailed, 1
			return time.Time{}, true
		}
		c.ExitCode, c.LastLog = 1, []string{"panic: no database"}
		st.Reason = "error"
		if c.Restarts >= 2 && runs < time.Minute {
			st.Reason = object.ReasonCrashLoop
		}
		if began = end.Add(pause); now.Before(began) {
			return began, true
		}
		c.Restarts++
	}
}

// probed gives the container a readiness probe.
func probed(d *object.Deployment) {
	c := &d.Spec.Pod.Containers[0]
	c.Readiness = &object.Probe{TCP: &object.TCPProbe{Port: "8080"}}
}

// job is a declared pod that runs to its end.
func job(name, image, restart string, after ...object.Ref) *object.Pod {
	t := template(image)
	t.Restart, t.Containers[0].Ports = restart, nil
	return &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Stack: "shop", After: after}, Spec: object.PodSpec{Pod: &t}}
}

// What depends on a pod that runs to its end begins when it has succeeded, and not before,
// however long it runs.
func TestWaitsUntilAPodHasSucceeded(t *testing.T) {
	for _, restart := range []string{"never", "on_failure"} {
		w := newWorld(t, 2)
		n := w.commit(one(job("migrate", "works-2h:1", restart)), one(web("ok:1", 2)))
		w.passTime(119 * time.Minute)
		if rev := w.revision(n); rev.Status.Phase != object.RevisionRunning || rev.Status.Message != "waits until pod.migrate has succeeded" || w.deployment("web") != nil {
			t.Fatalf("restart %s: after two hours less a minute: %+v", restart, rev.Status)
		}
		w.waitForPhase(n, object.RevisionHealthy)
		if rev := w.revision(n); rev.Status.Message != "" {
			t.Errorf("it still says that it %s", rev.Status.Message)
		}
		w.assertIdle()
	}
}

// A pod that fails puts the revision back, and what depends on it has not begun.
func TestAPodThatFailsPutsTheRevisionBack(t *testing.T) {
	for image, restart := range map[string]string{"fails-20s:1": "never", "dies-8s:1": "on_failure", "missing:1": "never", "dies-61s:1": "on_failure"} {
		t.Run(image, func(t *testing.T) {
			w := newWorld(t, 2)
			w.waitForPhase(w.commit(one(web("ok:1", 2))), object.RevisionHealthy)
			n := w.commit(one(job("migrate", image, restart)), one(web("ok:2", 2)))
			w.awaits2h(n, object.RevisionReverted)
			if rev := w.revision(n); rev.Status.Object != ref(object.KindPod, "migrate") {
				t.Errorf("put back because of %s: %s", rev.Status.Object, rev.Status.Message)
			}
			if pods := w.livePods("web"); len(pods["ok:1"]) != 2 || len(pods["ok:2"]) != 0 || w.pod("migrate") != nil {
				t.Errorf("%v and %v are left", pods, w.pod("migrate"))
			}
		})
	}
}

// awaits2h is awaits for what takes longer than ten minutes.
func (w *world) awaits2h(n int, phase object.RevisionPhase) {
	w.t.Helper()
	for end := w.now.Add(2 * time.Hour); w.revision(n).Status.Phase != phase; {
		if !w.now.Before(end) {
			w.t.Fatalf("revision %d is not %s after two hours:\n%s", n, phase, w.dump())
		}
		w.passTime(10 * time.Second)
	}
}

// A pod that has succeeded is not run again by the next apply, nor by what puts one back
// that had replaced it. One with another specification is.
func TestWhatHasSucceededRunsOnce(t *testing.T) {
	w := newWorld(t, 2)
	first := job("migrate", "works-20s:1", "never")
	w.waitForPhase(w.commit(one(first), one(web("ok:1", 2))), object.RevisionHealthy)
	created := w.pod("migrate").Created
	w.waitForPhase(w.commit(one(first), one(web("ok:2", 2))), object.RevisionHealthy)
	if p := w.pod("migrate"); p.Created != created || p.Status.Phase != object.PodSucceeded {
		t.Fatalf("it was run again: %+v", p.Status)
	}
	n := w.commit(one(job("migrate", "fails-20s:2", "never")), one(web("ok:3", 2)))
	w.waitForPhase(n, object.RevisionReverted)
	if p := w.pod("migrate"); p == nil || p.Status.Phase != object.PodSucceeded || p.Spec.Node != "" || w.view().Template(p).Containers[0].Image != "works-20s:1" {
		t.Fatalf("what was put back is %+v", p)
	}
	w.assertIdle()
	if pods := w.livePods("web"); len(pods["ok:2"]) != 2 {
		t.Errorf("%v are left", pods)
	}
	began := w.now
	w.waitForPhase(w.commit(one(job("migrate", "works-20s:3", "never")), one(web("ok:3", 2))), object.RevisionHealthy)
	if took := w.now.Sub(began); took < 20*time.Second {
		t.Errorf("another specification took %s, so it did not run", took)
	}
}

// An apply that takes over while a pod runs to its end leaves it running, and what depends
// on it goes on waiting; the rest does not.
func TestTakingOverWhileAPodRuns(t *testing.T) {
	w := newWorld(t, 2)
	after := func(r ...object.Ref) func(*object.Deployment) { return func(d *object.Deployment) { d.After = r } }
	migrate, conf := ref(object.KindPod, "migrate"), configMap("conf", "a")
	conf.After = []object.Ref{migrate}
	w.waitForPhase(w.commit(one(web("ok:1", 2, after(conf.Ref()))), one(single("free", "ok:1"))), object.RevisionHealthy)
	w.commit(one(job("migrate", "works-5m:1", "never"), single("free", "ok:1")), one(conf), one(web("ok:1", 2, after(conf.Ref()))))
	w.passTime(time.Minute)
	n := w.commit(one(job("migrate", "works-5m:1", "never"), single("free", "ok:2"), conf, web("ok:2", 2, after(migrate, conf.Ref()))))
	w.passTime(time.Minute)
	if len(w.livePods("free")["ok:2"]) != 1 || len(w.livePods("web")["ok:2"]) != 0 {
		t.Fatalf("%v have begun, and %v\n%s", w.livePods("free"), w.livePods("web"), w.dump())
	}
	if p := w.pod("migrate"); p.Status.Phase != object.PodRunning || p.Spec.Stop {
		t.Fatalf("the pod is %+v", p.Status)
	}
	w.waitForPhase(n, object.RevisionHealthy)
	if len(w.livePods("web")["ok:2"]) != 2 {
		t.Errorf("%v are left", w.livePods("web"))
	}
}

func single(name, image string) *object.Deployment { return web(image, 1, named(name)) }

// A pod with a port or a readiness probe, or one that is started again after a success, is
// healthy when it is ready.
func TestAPodThatServesIsNotAwaited(t *testing.T) {
	port := job("cache", "works-1h:1", "never")
	port.Spec.Pod.Containers[0].Ports = []object.ContainerPort{{Name: "http", Port: 80}}
	probe := job("cache", "works-1h:1", "on_failure")
	probe.Spec.Pod.Containers[0].Readiness = &object.Probe{Exec: &object.ExecProbe{Command: []string{"true"}}}
	for name, c := range map[string]struct {
		pod  *object.Pod
		most time.Duration
	}{"port": {port, 12 * time.Second}, "probe": {probe, 2 * time.Second}, "always": {job("cache", "works-1h:1", "always"), 12 * time.Second}} {
		w := newWorld(t, 1)
		w.waitForPhase(w.commit(one(c.pod)), object.RevisionHealthy)
		if took := w.now.Sub(epoch); took > c.most {
			t.Errorf("%s took %s", name, took)
		}
	}
}

// A version that ends soon after its start is reverted if no readiness probe watches
// it, and the previous one continues to serve. One that lives is complete.
func TestCrashSoonAfterTheStart(t *testing.T) {
	canary := func(d *object.Deployment) {
		d.Spec.Update.Strategy = "canary"
		d.Spec.Update.Steps = []object.CanaryStep{{Name: "a", Weight: 50}}
	}
	strategy := func(s string) func(*object.Deployment) {
		return func(d *object.Deployment) { d.Spec.Update.Strategy = s }
	}
	for name, c := range map[string]struct {
		image string
		how   []func(*object.Deployment)
		want  object.RevisionPhase
	}{
		"after 1 s":             {"dies-1s:2", nil, object.RevisionReverted},
		"after 8 s":             {"dies-8s:2", nil, object.RevisionReverted},
		"after 1 s, once":       {"dies-1s-once:2", nil, object.RevisionHealthy},
		"canary":                {"dies-1s:2", []func(*object.Deployment){canary}, object.RevisionReverted},
		"blue-green":            {"dies-8s:2", []func(*object.Deployment){strategy("blue_green")}, object.RevisionReverted},
		"recreate":              {"dies-1s:2", []func(*object.Deployment){strategy("recreate")}, object.RevisionReverted},
		"not started again":     {"fails-1s:2", []func(*object.Deployment){func(d *object.Deployment) { d.Spec.Pod.Restart = "never" }}, object.RevisionReverted},
		"a short time is asked": {"dies-8s:2", []func(*object.Deployment){func(d *object.Deployment) { d.Spec.Update.MinReadyTime = object.Duration(time.Second) }}, object.RevisionHealthy},
		"probed":                {"dies-8s:2", []func(*object.Deployment){probed}, object.RevisionHealthy},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			w.waitForPhase(w.commit(one(web("ok:1", 4, c.how...))), object.RevisionHealthy)
			n := w.commit(one(web(c.image, 4, c.how...)))
			w.until("it has ended", func(*state.Snapshot) bool { return w.revision(n).Status.Phase.Final() })
			if got := w.revision(n).Status; got.Phase != c.want {
				t.Fatalf("the revision is %+v", got)
			}
			if c.want != object.RevisionReverted {
				return
			}
			if d := w.deployment("web"); d.Spec.Update.Strategy != "recreate" && w.revision(n).Status.Reason != object.ReasonCrashLoop && name != "not started again" {
				t.Errorf("put back because of %s", w.revision(n).Status.Reason)
			}
			w.assertIdle()
			if pods := w.livePods("web"); len(pods["ok:1"]) != 4 || len(pods) != 1 {
				t.Errorf("%v are left", pods)
			}
		})
	}
}

// The same holds for declared pods and replica sets.
func TestCrashOfWhatIsNoDeployment(t *testing.T) {
	set := &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "default", Name: "set", Stack: "shop"}}
	set.Spec.Replicas, set.Spec.Pod = 2, template("dies-8s:1")
	for _, o := range []object.Object{set, job("alone", "dies-8s:1", "always")} {
		w := newWorld(t, 2)
		w.waitForPhase(w.commit(one(o)), object.RevisionReverted)
	}
}

// A rollout without probes waits once, not at each of its steps; with probes, or where the
// deployment says how long pods have to be ready, it takes what it took before.
func TestRolloutsWaitOnce(t *testing.T) {
	for name, c := range map[string]struct {
		how  func(*object.Deployment)
		most time.Duration
	}{
		"unwatched": {func(*object.Deployment) {}, 45 * time.Second},
		"probed":    {probed, 35 * time.Second},
		"1 s":       {func(d *object.Deployment) { d.Spec.Update.MinReadyTime = object.Duration(time.Second) }, 45 * time.Second},
	} {
		w := newWorld(t, 3)
		slowly := func(d *object.Deployment) { d.Spec.Update.Surge = object.Amount{N: 1} }
		w.waitForPhase(w.commit(one(web("ok:1", 10, c.how, slowly))), object.RevisionHealthy)
		w.passTime(time.Minute)
		began := w.now
		w.waitForPhase(w.commit(one(web("ok:2", 10, c.how, slowly))), object.RevisionHealthy)
		t.Logf("%s: %s", name, w.now.Sub(began))
		if took := w.now.Sub(began); took > c.most {
			t.Errorf("%s: ten pods, one by one, took %s", name, took)
		}
	}
}

// What crashes after its revision was complete is not reverted: something else may be the
// cause, and apply has reported success.
func TestALaterCrashIsNotPutBack(t *testing.T) {
	w := newWorld(t, 2)
	n := w.commit(one(web("dies-15s:1", 2)))
	w.waitForPhase(n, object.RevisionHealthy)
	w.passTime(10 * time.Minute)
	if rev := w.revision(n); rev.Status.Phase != object.RevisionHealthy || w.revision(n+1) != nil {
		t.Errorf("it became %+v", rev.Status)
	}
}
