package controller

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func (w *world) requestRun(id string, env ...string) {
	w.t.Helper()
	edit(w, ref(object.KindJob, "migrate"), func(j *object.Job) {
		h := object.JobHand{ID: id}
		for _, x := range env {
			name, value, _ := strings.Cut(x, "=")
			h.Env = map[string]string{name: value}
		}
		if err := j.Ask(h); err != nil {
			w.t.Fatalf("%v", err)
		}
	})
}

// An exit code may say that another try is of no use.
func TestNoRetry(t *testing.T) {
	for code, want := range map[int][]string{3: {"migrate-1-0"}, 4: {"migrate-1-0", "migrate-1-0-2", "migrate-1-0-3"}} {
		w := newWorld(t, 2)
		made := w.recordPods()
		n := w.commit(one(migrate("exit:1", func(j *object.Job) { j.Spec.Retries, j.Spec.NoRetry = 2, []int{code} })))
		w.waitForPhase(n, object.RevisionReverted)
		w.ran(made, want...)
	}
}

// Who deletes the pod of a run ends the run, and does not mean another try.
func TestDeletedPodEndsTheRun(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	n := w.commit(one(migrate("long:1", func(j *object.Job) { j.Spec.Retries = 2 })))
	w.passTime(time.Minute)
	edit(w, ref(object.KindPod, "migrate-1-0"), func(p *object.Pod) { p.Spec.Stop, p.Spec.StopWhy = true, object.StopRequested })
	w.waitForPhase(n, object.RevisionReverted)
	w.ran(made, "migrate-1-0")
}

// Several people ask while a run goes on: each gets a run of their own, in order, with
// their own variables; the same name twice is one run, also when others came in between.
func TestRunsByHandWaitForEachOther(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	values := map[string]string{}
	watch := w.watch
	w.watch = func(v *state.Snapshot) {
		watch(v)
		for p := range v.PodsOf(ref(object.KindJob, "migrate")) {
			if t := v.Template(p); t != nil {
				values[p.Name] = string(t.Containers[0].Env["COMMIT"])
			}
		}
	}
	w.commit(one(migrate("long:1", func(j *object.Job) {
		j.Spec.Manual, j.Spec.Retries = true, 1
		j.Spec.Pod.Containers[0].Env = map[string]object.Text{"COMMIT": "none"}
	})))
	w.passTime(time.Minute)
	w.ran(made)
	w.requestRun("a", "COMMIT=a")
	w.passTime(time.Minute)
	w.requestRun("b", "COMMIT=b")
	w.requestRun("a", "COMMIT=other")
	w.requestRun("c")
	w.requestRun("b")
	w.passTime(20 * time.Minute)
	w.requestRun("a")
	w.requestRun("c")
	w.passTime(20 * time.Minute)
	w.ran(made, "migrate-1-0", "migrate-2-0", "migrate-3-0")
	if got := fmt.Sprint(values); got != "map[migrate-1-0:a migrate-2-0:b migrate-3-0:none]" {
		t.Errorf("the runs had %s", got)
	}
	if run, ok := w.job().Status.Find(object.HandRun("b")); !ok || run.Number != 2 || run.Phase != object.JobSucceeded {
		t.Errorf("run b is %+v, %t", run, ok)
	}
	if n := len(w.job().Spec.Hand); n > 3 {
		t.Errorf("%d runs are remembered in the specification", n)
	}
}

// A release takes the job away, fails, and is put back: runs by hand are not repeated.
func TestWhatLeadsBackRepeatsNoRunByHand(t *testing.T) {
	w := newWorld(t, 2)
	made := w.recordPods()
	w.waitForPhase(w.commit(one(migrate("done:1")), one(web("ok:1", 1))), object.RevisionHealthy)
	w.requestRun("a")
	w.passTime(time.Minute)
	w.waitForPhase(w.commit(one(web("ok:2", 1))), object.RevisionHealthy)
	w.waitForPhase(w.commitAs("rollback", one(migrate("done:1")), one(web("ok:1", 1))), object.RevisionHealthy)
	w.assertIdle()
	w.ran(made, "migrate-1-0", "migrate-2-0")
}

// history counts runs, however many pods each has.
func TestHistoryCountsRuns(t *testing.T) {
	w := newWorld(t, 3)
	w.waitForPhase(w.commit(one(migrate("done:1", func(j *object.Job) { j.Spec.Replicas, j.Spec.History = 3, 2 }))), object.RevisionHealthy)
	for _, id := range []string{"a", "b", "c"} {
		w.requestRun(id)
		w.passTime(time.Minute)
	}
	kept := map[string]int{}
	for p := range w.view().PodsOf(ref(object.KindJob, "migrate")) {
		kept[p.Name[:len("migrate-1")]]++
	}
	if got := fmt.Sprint(kept); got != "map[migrate-3:3 migrate-4:3]" {
		t.Errorf("pods are kept of %s", got)
	}
}

// Pods that are kept for their logs keep no content that has been replaced.
func TestEndedRunsKeepNoOldContents(t *testing.T) {
	w := newWorld(t, 2)
	secret := func(value string) *object.Secret {
		return &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "db", Stack: "shop"}, Spec: object.SecretSpec{Reload: "restart", Data: map[string]object.Sensitive{"password": {Digest: value, Sealed: []byte(value)}}}}
	}
	contents := func() (out []string) {
		for o := range w.view().List(object.KindContent) {
			for _, x := range o.(*object.Content).Spec.Keys {
				out = append(out, x.Digest)
			}
		}
		return out
	}
	reads := func(j *object.Job) {
		j.Spec.Pod.Volumes = []object.Volume{{Name: "s", Secret: "db"}}
		j.Spec.Retries = 1
	}
	w.put(secret("one"))
	w.waitForPhase(w.commit(one(migrate("done:1", reads))), object.RevisionHealthy)
	w.passTime(10 * time.Minute)
	if got := fmt.Sprint(contents()); got != "[one]" {
		t.Fatalf("contents %s", got)
	}
	w.put(secret("two")) // the job does not run again
	w.passTime(10 * time.Minute)
	if got := fmt.Sprint(contents()); got != "[]" {
		t.Errorf("after the run: contents %s", got)
	}
	// While a run goes on it keeps what it began with, for its next try, too.
	w.commit(one(migrate("late:2", reads)))
	w.passTime(time.Minute)
	w.put(secret("three"))
	w.passTime(6 * time.Minute)
	if p := w.pod("migrate-2-0-2"); p == nil || p.Status.Phase != object.PodRunning {
		t.Fatalf("the second try does not run: %s", w.dump())
	}
	if got := fmt.Sprint(contents()); got != "[two]" {
		t.Errorf("during the run: contents %s", got)
	}
	w.passTime(20 * time.Minute)
	if got := fmt.Sprint(contents()); got != "[]" {
		t.Errorf("in the end: contents %s", got)
	}
}

// Leaders change and are away, nodes are lost and full, people ask in between, and summer
// time begins: each time of the clock has one run, or is counted as missed or left out.
//
//tier:long
func TestRandomClocks(t *testing.T) {
	total := map[string]int{}
	for seed := range seeds.Each(t, 250) {
		r := rand.New(rand.NewPCG(seed, 4))
		w := newWorld(t, 2)
		w.now = time.Date(2026, []time.Month{3, 10}[r.IntN(2)], 24, 0, 0, 0, 0, time.UTC).Add(time.Duration(r.IntN(24*5)) * time.Hour)
		text := []string{"*/20 * * * *", "0 * * * *", "30 2 * * *", "0,30 1-3 * * *", "15 */2 * * *"}[r.IntN(5)]
		overlap := []string{"", "skip", "queue", "replace"}[r.IntN(4)]
		image := []string{"done:1", "long:1", "late:1"}[r.IntN(3)]
		when, err := object.ParseSchedule([]string{text}, "Europe/Berlin")
		if err != nil {
			t.Fatal(err)
		}
		runs := map[string]int{}
		w.watch = func(v *state.Snapshot) {
			j := w.job()
			if j == nil || j.Status.Run == "" {
				return
			}
			if n := runs[j.Status.Run]; n != 0 && n != j.Status.Number {
				t.Fatalf("seed %d, %s: %s has runs %d and %d", seed, text, j.Status.Run, n, j.Status.Number)
			}
			runs[j.Status.Run] = j.Status.Number
		}
		w.commit(one(migrate(image, func(j *object.Job) {
			j.Spec.Schedule, j.Spec.TimeZone, j.Spec.Overlap, j.Spec.Retries = text, "Europe/Berlin", overlap, r.IntN(2)
		})))
		w.runUntilIdle()
		from := w.job().Status.Clock.Seen
		for i := range 20 {
			node := fmt.Sprintf("n%d", 1+r.IntN(2))
			switch r.IntN(10) {
			case 0:
				w.dead[node] = true
				w.setNode(node, object.NodeLost)
			case 1, 2:
				delete(w.dead, node)
				w.setNode(node, object.NodeReady)
			case 3, 4: // no master leads, and nodes report a little later than the next one does
				w.keepRecord(func(o *object.Uptime) *object.Uptime { return o.Fail(w.now) })
				w.now = w.now.Add(time.Duration(r.IntN(4*60)) * time.Minute)
				w.queue = NewQueue(All())
				w.queue.Seed(w.view())
				w.reconcile()
				w.now = w.now.Add(time.Duration(r.IntN(5)) * time.Second)
				w.keepRecord(func(o *object.Uptime) *object.Uptime { return o.Resume(w.now) })
			case 5, 6:
				w.queue = NewQueue(All())
				w.queue.Seed(w.view())
			case 7:
				w.requestRun(fmt.Sprint(i))
			case 8:
				w.full = !w.full
			}
			w.passTime(time.Duration(r.IntN(3*60*60)) * time.Second)
		}
		c := w.job().Status.Clock
		due := 0
		for at := when.Next(from); !at.After(c.Seen); at = when.Next(at) {
			due++
		}
		ran := 0
		for run := range runs {
			if at, ok := strings.CutPrefix(run, "clock/"); ok {
				x, err := time.Parse(time.RFC3339, at)
				if err != nil || !when.Next(x.Add(-time.Second)).Equal(x) {
					t.Fatalf("seed %d, %s: a run for %s, which is no time of it", seed, text, at)
				}
				ran++
			}
		}
		waits := 0
		if !c.Waits.IsZero() {
			waits = 1
		}
		if ran+c.Missed+c.Skipped+waits != due {
			t.Fatalf("seed %d, %s, overlap %q: %d times came due; %d ran, %d were missed, %d left out, %d wait", seed, text, overlap, due, ran, c.Missed, c.Skipped, waits)
		}
		if next := when.Next(c.Seen); next.Before(w.now.Add(-time.Second)) {
			t.Fatalf("seed %d: %s has come due, and at %s it is not recorded", seed, next, w.now)
		}
		total["ran"] += ran
		total["missed"] += c.Missed
		total["skipped"] += c.Skipped
	}
	t.Log(total)
	for _, what := range []string{"ran", "missed", "skipped"} {
		if seeds.Standard() && total[what] == 0 {
			t.Errorf("no run was %s: the test shows nothing", what)
		}
	}
}

// A node may return between the loss of a try and the start of the next one.
func TestARetryWaitsForAPodThatHasReturned(t *testing.T) {
	w := newWorld(t, 2)
	n := w.commit(one(migrate("long:1", func(j *object.Job) { j.Spec.Retries = 1 })))
	w.passTime(time.Minute)
	w.watch = func(v *state.Snapshot) {
		if first, second := w.pod("migrate-1-0"), w.pod("migrate-1-0-2"); first != nil && !first.Terminal() && second != nil {
			w.t.Fatalf("the second try exists while the first one is %s", first.Status.Phase)
		}
	}
	node := w.pod("migrate-1-0").Spec.Node
	w.dead[node] = true
	w.setNode(node, object.NodeLost)
	w.runUntilIdle()
	delete(w.dead, node)
	w.setNode(node, object.NodeReady)
	w.waitForPhase(n, object.RevisionHealthy)
}
