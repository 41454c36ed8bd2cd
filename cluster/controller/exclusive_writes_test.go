package controller

import (
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func writing(dir string) func(*object.Deployment) {
	return func(d *object.Deployment) {
		d.Spec.Pod.Volumes = []object.Volume{{Name: "data", HostPath: dir}}
		d.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
	}
}

// neverTwo fails when a pod of the deployment has a node while another one has not ended.
func (w *world) neverTwo(name string) {
	w.watch = func(v *state.Snapshot) {
		there := 0
		for o := range v.Owned(ref(object.KindDeployment, name)) {
			for p := range v.PodsOf(o.Ref()) {
				if p.Spec.Node != "" && !p.Terminal() {
					there++
				}
			}
		}
		if there > 1 {
			w.t.Fatalf("%d pods of %s write one directory:\n%s", there, name, w.dump())
		}
	}
}

// The only pod that writes a directory of its node ends before the next one starts:
// when it is updated, reverted, restarted, moved and drained.
func TestTwoPodsNeverWriteOneDirectory(t *testing.T) {
	w := started(t, web("ok:1", 1, writing("/srv/pg")))
	w.neverTwo("web")
	w.waitForPhase(w.commit(one(web("ok:2", 1, writing("/srv/pg")))), object.RevisionHealthy)
	w.waitForPhase(w.commit(one(web("missing:3", 1, writing("/srv/pg")))), object.RevisionReverted)
	w.until("the old version is back", func(*state.Snapshot) bool { return w.deployment("web").Status.Ready == 1 })
	edit(w, ref(object.KindDeployment, "web"), func(d *object.Deployment) { d.Spec.Restarted = w.now })
	w.until("the restart", func(*state.Snapshot) bool {
		return w.deployment("web").Status.Phase == object.RolloutStable && w.deployment("web").Status.Ready == 1
	})
	for p := range state.All[*object.Pod](w.view(), object.KindPod) {
		edit(w, object.Ref{Kind: object.KindNode, Name: p.Spec.Node}, func(n *object.Node) { n.Spec.Drain, n.Spec.Unschedulable = true, true })
		w.until("the drain", func(v *state.Snapshot) bool {
			return v.UsageOf(p.Spec.Node).Pods == 0 && w.deployment("web").Status.Ready == 1
		})
	}
	w.assertIdle()
}

// Nor do they when all of that happens at once.
func TestTwoPodsNeverWriteOneDirectoryInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := started(t, web("ok:1", 1, writing("/srv/pg")))
		w.neverTwo("web")
		for i, do := range rapid.SliceOfN(rapid.SampledFrom([]string{"update", "broken", "restart", "drain", "move", "wait"}), 1, 12).Draw(t, "steps") {
			switch do {
			case "update":
				w.commit(one(web("ok:"+strconv.Itoa(i+2), 1, writing("/srv/pg"))))
			case "broken":
				w.commit(one(web("missing:"+strconv.Itoa(i+2), 1, writing("/srv/pg"))))
			case "restart":
				edit(w, ref(object.KindDeployment, "web"), func(d *object.Deployment) { d.Spec.Restarted = w.now })
			case "drain":
				node := object.Ref{Kind: object.KindNode, Name: rapid.SampledFrom([]string{"n1", "n2", "n3"}).Draw(t, "node")}
				edit(w, node, func(n *object.Node) { n.Spec.Drain, n.Spec.Unschedulable = true, true })
				w.runUntilIdle()
				edit(w, node, func(n *object.Node) { n.Spec.Drain, n.Spec.Unschedulable = false, false })
			case "move":
				for p := range state.All[*object.Pod](w.view(), object.KindPod) {
					edit(w, p.Ref(), func(p *object.Pod) { p.Spec.Move = true })
				}
			case "wait":
				w.passTime(time.Duration(rapid.IntRange(1, 20).Draw(t, "seconds")) * time.Second)
			}
		}
		w.waitForPhase(w.commit(one(web("ok:99", 1, writing("/srv/pg")))), object.RevisionHealthy)
		w.assertIdle()
	})
}

// Several pods run side by side, whatever the strategy: a drain replaces them first.
func TestDrainOfSeveralRecreatedPods(t *testing.T) {
	w := started(t, web("ok:1", 3, func(d *object.Deployment) { d.Spec.Update.Strategy = "recreate" }))
	w.neverBelow("web", 3)
	edit(w, object.Ref{Kind: object.KindNode, Name: "n1"}, func(n *object.Node) { n.Spec.Drain, n.Spec.Unschedulable = true, true })
	w.until("the drain", func(v *state.Snapshot) bool { return v.UsageOf("n1").Pods == 0 })
}

// A drain stops no database that could start nowhere else.
func TestDrainKeepsThePinnedPod(t *testing.T) {
	pinned := func(d *object.Deployment) {
		writing("/srv/pg")(d)
		d.Spec.Pod.Constraints = []object.Constraint{{Attribute: "node", Operator: "=", Value: "n1"}}
	}
	w := started(t, web("ok:1", 1, pinned))
	if w.view().UsageOf("n1").Pods != 1 {
		t.Fatal("the pod is not where it has to be")
	}
	w.neverBelow("web", 1)
	edit(w, object.Ref{Kind: object.KindNode, Name: "n1"}, func(n *object.Node) { n.Spec.Drain, n.Spec.Unschedulable = true, true })
	w.passTime(time.Minute)
}

func TestSharedDirectoriesRollAsOthers(t *testing.T) {
	shared := func(d *object.Deployment) { writing("/srv/www")(d); d.Spec.Pod.Volumes[0].Shared = true }
	w := started(t, web("ok:1", 1, shared))
	w.neverBelow("web", 1)
	w.waitForPhase(w.commit(one(web("ok:2", 1, shared))), object.RevisionHealthy)
}

// Whatever is restarted and deleted in between, a pod's template and what it reads are there:
// they are used again at the moment when the garbage controller finds that nothing uses
// them, and deleted at the moment when a pod is made from them.
func TestRestartsAndGarbage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		strategy := rapid.SampledFrom([]string{"recreate", "rolling"}).Draw(t, "strategy")
		w := started(t, configMap("conf", "0"), web("ok:1", 2, reading("conf"), func(d *object.Deployment) { d.Spec.Update.Strategy = strategy }))
		var late []object.Changeset // what the controllers find at each moment
		find := func(c Controller, v *state.Snapshot, key object.Ref) {
			if r, err := c.Reconcile(v, key, w.now); err == nil && !r.Changes.Empty() {
				late = append(late, r.Changes)
			}
		}
		w.watch = func(v *state.Snapshot) {
			for p := range state.All[*object.Pod](v, object.KindPod) {
				if p.Spec.Pod == nil && !p.Terminal() && v.Template(p) == nil {
					w.t.Fatalf("the template of %s is gone:\n%s", p.Name, w.dump())
				}
			}
			for o := range v.List(object.KindTemplate) {
				find(garbage{}, v, o.Ref())
			}
			find(garbage{}, v, object.Ref{Kind: object.KindContent, Namespace: "default"})
			for o := range v.List(object.KindReplicaSet) {
				find(replicaSets{}, v, o.Ref())
			}
		}
		for _, do := range rapid.SliceOfN(rapid.IntRange(0, 3), 5, 30).Draw(t, "steps") {
			switch do {
			case 0:
				edit(w, ref(object.KindDeployment, "web"), func(d *object.Deployment) { d.Spec.Restarted = w.now })
				w.runUntilIdle()
			case 1:
				w.passTime(rapid.SampledFrom([]time.Duration{time.Second, 10 * time.Second, 2 * unreadDelay}).Draw(t, "rest"))
			case 2: // their writes come too late, and are refused if something has changed
				writes := late
				late = nil
				for _, c := range writes {
					_ = w.try(c)
				}
			case 3: // and back to what it was before, whose content may be about to go
				content := rapid.SampledFrom([]string{"0", "1"}).Draw(t, "content")
				edit(w, ref(object.KindConfigMap, "conf"), func(c *object.ConfigMap) { c.Spec.Data = map[string]string{"app.toml": content} })
				w.runUntilIdle()
			}
		}
		w.until("all pods", func(*state.Snapshot) bool { return w.deployment("web").Status.Ready == 2 })
		w.assertIdle()
	})
}

// What reads a changed config map rolls when its wave comes, not when the map is written.
func TestReadersWaitForTheirWave(t *testing.T) {
	slow := func(image, content string) [][]object.Object {
		return [][]object.Object{one(configMap("c", content)), one(web(image, 1, named("first"), reading("c"))), one(web(image, 1, named("second"), reading("c")))}
	}
	w := newWorld(t, 3)
	w.waitForPhase(w.commit(slow("ok:1", "a")...), object.RevisionHealthy)
	w.watch = func(*state.Snapshot) {
		first, second := w.deployment("first").Status, w.deployment("second").Status
		if second.Phase == object.RolloutProgressing && first.Phase != object.RolloutStable {
			w.t.Fatalf("the second one rolls before the first is complete:\n%s", w.dump())
		}
	}
	before := w.deployment("second").Status.Set
	w.waitForPhase(w.commit(slow("ok:1", "b")...), object.RevisionHealthy)
	if w.deployment("second").Status.Set == before {
		t.Error("the second one has not rolled")
	}
	w.assertIdle()
}

// A scale-up keeps the pods that fit, and reports the others.
func TestScaleWithoutRoomKeepsWhatFits(t *testing.T) {
	w := started(t, web("ok:1", 1))
	w.waitForPhase(w.commit(one(web("ok:2", 1))), object.RevisionHealthy)
	w.room = map[string]int{"n1": 1, "n2": 1, "n3": 1}
	w.waitForPhase(w.commit(one(web("ok:2", 5))), object.RevisionHealthy)
	if got := w.revision(3).Status.Degraded; len(got) != 1 || got[0].Ready != 3 || got[0].Want != 5 {
		t.Errorf("degraded: %+v", got)
	}
	w.assertIdle()
}

// A scale-up whose new pods crash is reverted: their failure does not fail the revert, whether the
// deployment or its set is reconciled first.
func TestCrashingScaleIsTakenBack(t *testing.T) {
	for _, before := range []int{0, 1, 2} {
		w := started(t, web("ok:1", 1))
		if before > 0 {
			w.waitForPhase(w.commit(one(web("ok:2", before))), object.RevisionHealthy)
		}
		d := w.deployment("web")
		w.spoiled = w.now
		n := w.commit(one(web(d.Spec.Pod.Containers[0].Image, d.Spec.Replicas+3)))
		w.waitForPhase(n, object.RevisionReverted)
		w.waitForPhase(n+1, object.RevisionHealthy)
		if now := w.deployment("web"); now.Spec.Replicas != d.Spec.Replicas || now.Status.Phase != object.RolloutStable || now.Status.Ready != d.Spec.Replicas {
			t.Errorf("%+v %v", now.Status, w.livePods("web"))
		}
		w.assertIdle()
	}
}

// When another apply takes over before their wave has come, they follow all the same.
func TestReadersFollowASupersededRevision(t *testing.T) {
	waves := func(content string) [][]object.Object {
		return [][]object.Object{one(configMap("c", content)), one(web("ok:1", 1, named("first"), reading("c"))), one(web("ok:1", 1, named("second"), reading("c")))}
	}
	w := newWorld(t, 3)
	w.waitForPhase(w.commit(waves("a")...), object.RevisionHealthy)
	before := w.deployment("second").Status.Set
	w.commit(waves("b")...)
	w.until("the first one rolls", func(*state.Snapshot) bool { return w.deployment("first").Status.Phase == object.RolloutProgressing })
	w.waitForPhase(w.commit(append(waves("b"), one(web("ok:1", 1, named("third"))))...), object.RevisionHealthy)
	w.until("the second one reads the new content", func(*state.Snapshot) bool {
		d := w.deployment("second").Status
		return d.Set != before && d.Phase == object.RolloutStable
	})
	w.assertIdle()
}
