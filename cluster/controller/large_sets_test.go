package controller

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// withoutRuns returns a state in which no two pods are alike, because each has a copy of its template. The
// controllers then have to look at each pod.
func withoutRuns(v *state.Snapshot) *state.Snapshot {
	var all []object.Object
	for _, k := range object.Kinds() {
		for o := range v.List(k.Kind) {
			if p, ok := o.(*object.Pod); ok && v.Template(p) != nil {
				p = p.Clone().(*object.Pod)
				p.SetTemplate(*v.Template(p))
				o = p
			}
			all = append(all, o)
		}
	}
	return state.Load(v.Index(), all).Snapshot()
}

// decision returns what a controller does about a key, without the templates in pods.
func decision(t *testing.T, c Controller, v *state.Snapshot, key object.Ref, now time.Time) string {
	t.Helper()
	r, err := c.Reconcile(v, key, now)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range r.Changes.Changes {
		if p, ok := x.Object.Object.(*object.Pod); ok {
			p.Spec.Pod = nil
		}
	}
	for i, p := range r.Stop.Pods {
		r.Stop.Pods[i] = &object.Pod{Meta: p.Meta}
	}
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Whatever happens during the rollouts of large sets, their controllers decide the same about a steady run as
// about its pods one by one.
//
//tier:long
func TestRunsAreTreatedAsTheirPods(t *testing.T) {
	const nodes = 40
	for seed := range seeds.Each(t, 6) {
		r := rand.New(rand.NewPCG(seed, 35))
		w := newWorld(t, nodes)
		w.watch = func(v *state.Snapshot) {
			if r.IntN(25) != 0 {
				return
			}
			plain := withoutRuns(v)
			for key, c := range map[object.Ref]Controller{ref(object.KindDaemonSet, "logs"): daemonSets{}, ref(object.KindStatefulSet, "db"): statefulSets{}} {
				if got, want := decision(t, c, v, key, w.now), decision(t, c, plain, key, w.now); got != want {
					t.Fatalf("seed %d, %s:\n%s\nwant:\n%s", seed, key, got, want)
				}
			}
		}
		disturbLargeSets(w, r, nodes)
	}
}

// disturbLargeSets rolls a workload of each kind several times, while things happen to nodes and pods.
func disturbLargeSets(w *world, r *rand.Rand, nodes int) {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	apply := func(image string) {
		minReady, replicas := object.Duration(r.IntN(2)*int(7*time.Second)), nodes-r.IntN(3)*5
		conf, mount := configMap("conf", pick("a", "b")), object.Volume{Name: "c", ConfigMap: "conf"}
		conf.Spec.Reload = object.ReloadSignal
		w.commit(one(conf), one(
			web(image, replicas, reading("conf"), func(d *object.Deployment) {
				d.Spec.Update.Surge, d.Spec.Update.MinReadyTime = object.Amount{N: 1 + r.IntN(3)}, minReady
			}),
			db(image, replicas, func(s *object.StatefulSet) {
				s.Spec.Start, s.Spec.Update.Strategy = pick("together", "together", "in_order"), pick("rolling", "rolling", "recreate")
				s.Spec.Update.MinReadyTime, s.Spec.Pod.Volumes = minReady, append(s.Spec.Pod.Volumes, mount)
			}),
			daemon(image, func(d *object.DaemonSet) {
				u := &d.Spec.Update
				u.Surge, u.Unavailable, u.MinReadyTime = object.Amount{N: r.IntN(3)}, object.Amount{N: r.IntN(20)}, minReady
				d.Spec.Pod.Volumes = []object.Volume{mount}
			})))
	}
	apply("ok:0")
	w.passTime(10 * time.Minute)
	for i := range 10 {
		node := object.Ref{Kind: object.KindNode, Name: fmt.Sprintf("n%d", 1+r.IntN(nodes))}
		switch what := pick("apply", "apply", "apply", "lose", "unready", "drain", "taint", "end", "join"); what {
		case "apply":
			apply(fmt.Sprintf("%s:%d", pick("ok", "ok", "ok", "crash", "never"), i+1))
		case "lose":
			w.setNodeLost(node.Name, true)
		case "unready":
			w.setNode(node.Name, object.NodeNotReady)
		case "drain":
			edit(w, node, func(n *object.Node) { n.Drain() })
		case "taint":
			edit(w, node, func(n *object.Node) { n.Spec.Taints = []object.Taint{{Key: "x", Effect: "no_execute"}} })
		case "end":
			for _, p := range slices.Collect(w.view().PodsOn(node.Name)) {
				edit(w, p.Ref(), func(p *object.Pod) { p.Spec.Stop = true })
			}
		case "join":
			w.join(fmt.Sprintf("m%d", i))
		}
		w.passTime(time.Duration(r.IntN(150)) * time.Second)
	}
}

// rolling returns a world in which a workload with a pod on each node has begun a rollout.
func rolling(t fataler, pods int, workload func(image string) object.Object) *world {
	w := newWorld(t, pods)
	w.waitForPhase(w.commit(one(workload("ok:1"))), object.RevisionHealthy)
	w.commit(one(workload("ok:2")))
	w.passTime(30 * time.Second)
	return w
}

// The memory that one reconciliation allocates shows whether it collects all pods of its workload.
func TestCostOfAStepDoesNotGrowWithTheWorkload(t *testing.T) {
	for c, workload := range map[Controller]func(image string, pods int) object.Object{
		replicaSets{}: func(image string, pods int) object.Object {
			return web(image, pods, func(d *object.Deployment) { d.Spec.Update.Surge = object.Amount{N: 1} })
		},
		statefulSets{}: func(image string, pods int) object.Object {
			return db(image, pods, func(s *object.StatefulSet) { s.Spec.Start = "together" })
		},
		daemonSets{}: func(image string, _ int) object.Object { return daemon(image) },
	} {
		allocated := func(pods int) uint64 {
			w := rolling(t, pods, func(image string) object.Object { return workload(image, pods) })
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for range 20 {
				for o := range w.view().List(object.Kind(c.Name())) {
					if _, err := c.Reconcile(w.view(), o.Ref(), w.now); err != nil {
						t.Fatal(err)
					}
				}
			}
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		if few, many := allocated(50), allocated(500); many > 2*few {
			t.Errorf("%s allocates %d bytes for 50 pods and %d for 500", c.Name(), few, many)
		}
	}
}

// Counting pods allocates nothing, so this test changes one behind the back of the state: a controller that
// acts on the change has read the pod.
func TestControllersDoNotReadPodsThatTheyOnlyCount(t *testing.T) {
	w := newWorld(t, 3)
	w.waitForPhase(w.commit(one(web("ok:1", 50))), object.RevisionHealthy)
	conf := ref(object.KindConfigMap, "conf")
	w.put(&object.Content{Meta: object.Meta{Kind: object.KindContent, Namespace: conf.Namespace, Name: object.ContentName(conf, "abc")}, Spec: object.ContentSpec{Of: conf}})
	set := ref(object.KindReplicaSet, w.deployment("web").Status.Set)
	decisions := func() []string {
		return []string{
			decision(t, deployments{}, w.view(), ref(object.KindDeployment, "web"), w.now),
			decision(t, replicaSets{}, w.view(), set, w.now),
			decision(t, garbage{}, w.view(), set, w.now),
			decision(t, garbage{}, w.view(), ref(object.KindContent, ""), w.now),
		}
	}
	want := decisions()
	p := w.pod(object.MemberName(set.Name, 25))
	p.Spec.Stop, p.Status.Phase, p.Spec.Reads = true, object.PodStopped, map[string]string{"config_map/conf": "abc"}
	for i, got := range decisions() {
		if got != want[i] {
			t.Errorf("reconciliation %d has read the pod: %s", i, got)
		}
	}
}

// The pods of a deployment report one by one that they are ready, and each report wakes both controllers.
func BenchmarkReadyOneByOne(b *testing.B) {
	for _, pods := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(pods), func(b *testing.B) {
			w := newWorld(b, 100)
			w.commit(one(web("ok:1", pods)))
			w.runUntilIdle()
			start := w.view()
			all := slices.Collect(state.All[*object.Pod](start, object.KindPod))
			for b.Loop() {
				w.store = start.Fork()
				for _, p := range all {
					ready := p.Clone().(*object.Pod)
					ready.Status.Phase, ready.Status.Ready, ready.Status.ReadySince = object.PodRunning, true, w.now
					var c object.Changeset
					c.UpdateStatus(p, ready)
					w.apply(c)
					w.reconcile()
				}
			}
		})
	}
}
