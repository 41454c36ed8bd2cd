package scheduler

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
)

// priorityTemplates returns templates for the sets low, middle and high, of which the last may preempt.
func priorityTemplates() []object.Object {
	return []object.Object{
		template("low", object.PodTemplate{Priority: 1}), template("middle", object.PodTemplate{Priority: 5}),
		template("high", object.PodTemplate{Priority: 9, Preempt: true}),
	}
}

// currentNode returns a node of this release.
func currentNode(name string, cpu object.CPU, memory object.Bytes) *object.Node {
	n := testNode(name, "", cpu, memory)
	n.Status.Attributes = map[string]string{object.FormatAttribute: fmt.Sprint(object.Format)}
	return n
}

func runningPod(name, node string, cpu object.CPU) *object.Pod {
	set, _, _ := strings.Cut(name, "-")
	p := bound(testPod(set, name, nil, cpu, 0), node)
	p.Status = object.PodStatus{Phase: object.PodRunning, Ready: true}
	return p
}

func victimsOf(r Result) string {
	var names []string
	for _, x := range r.Preempted {
		names = append(names, x.Pod.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func withBudget(name string, replicas, least int) *object.StatefulSet {
	return &object.StatefulSet{
		Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: name},
		Spec: object.StatefulSetSpec{Replicas: replicas, Budget: &object.DisruptionBudget{MinAvailable: &object.Amount{N: least}}},
	}
}

func TestWhichPodsArePreempted(t *testing.T) {
	changed := func(p *object.Pod, change func(*object.Pod)) *object.Pod { change(p); return p }
	member := func(p *object.Pod) { p.Owner.Kind = object.KindStatefulSet }
	crashing := func(p *object.Pod) { p.Status.Ready, p.Status.Reason = false, object.ReasonCrashLoop }
	foreign := func(p *object.Pod) { p.Namespace, p.Owner.Namespace = "other", "other" }
	foreignTemplate := template("low", object.PodTemplate{Priority: 1})
	foreignTemplate.Namespace = "other"
	limit := func(n int) object.Object {
		return &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "default"}, Spec: object.NamespaceSpec{MaxPriority: &n}}
	}
	for name, c := range map[string]struct {
		objects         []object.Object // on two nodes with 1,000 each
		pending         int             // pods that request 1,000
		victims, reason string
	}{
		"the lowest":      {[]object.Object{runningPod("low-0", "n1", 500), runningPod("low-1", "n1", 500), runningPod("middle-0", "n2", 900)}, 1, "low-0 low-1", ""},
		"then the fewest": {[]object.Object{runningPod("low-0", "n1", 500), runningPod("low-1", "n1", 500), runningPod("low-2", "n2", 900)}, 1, "low-2", ""},
		"then the lowest of the others": {[]object.Object{
			runningPod("middle-0", "n1", 500), runningPod("middle-1", "n1", 500), runningPod("middle-2", "n2", 500), runningPod("low-0", "n2", 500)}, 1, "low-0 middle-2", ""},
		"then those that are not ready": {[]object.Object{
			currentNode("n3", 1000, gib(4)), runningPod("low-0", "n1", 900), runningPod("low-1", "n2", 900), changed(runningPod("low-2", "n3", 900), crashing)}, 2, "low-0 low-2", ""},
		"a ready one of lower priority": {[]object.Object{changed(runningPod("middle-0", "n1", 900), crashing), runningPod("low-0", "n2", 900)}, 1, "low-0", ""},
		"for each pod":                  {[]object.Object{runningPod("middle-0", "n1", 900), runningPod("low-0", "n2", 900)}, 3, "low-0 middle-0", "cpu"},
		"none if it fits":               {[]object.Object{runningPod("low-0", "n1", 900)}, 1, "", ""},
		"none while others make room": {[]object.Object{
			runningPod("low-0", "n1", 900), changed(runningPod("middle-0", "n2", 900), func(p *object.Pod) { p.Spec.Stop = true })}, 1, "", ""},
		"none in vain": {[]object.Object{runningPod("low-0", "n1", 500), runningPod("high-8", "n1", 500), runningPod("high-9", "n2", 500)}, 1, "", "cpu"},
		"none that nothing replaces": {[]object.Object{
			changed(runningPod("low-0", "n1", 900), func(p *object.Pod) { p.Owner = object.Ref{} }),
			changed(runningPod("low-1", "n2", 900), func(p *object.Pod) { p.Owner.Kind = object.KindDaemonSet })}, 1, "", "cpu"},
		"as far as the budget allows": {[]object.Object{
			withBudget("low", 2, 1), changed(runningPod("low-0", "n1", 900), member), changed(runningPod("low-1", "n2", 900), member)}, 2, "low-0", "disruption budget"},
		"none of other namespaces": {[]object.Object{
			foreignTemplate, changed(runningPod("low-0", "n1", 900), foreign), runningPod("high-9", "n2", 900)}, 1, "", "max_priority"},
		"of other namespaces within a limit": {[]object.Object{
			limit(2), foreignTemplate, changed(runningPod("low-0", "n1", 900), foreign), runningPod("high-9", "n2", 900)}, 1, "low-0", ""},
		"none that the limit makes equal": {[]object.Object{limit(5), runningPod("middle-0", "n1", 900), runningPod("middle-1", "n2", 900)}, 1, "", "cpu"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, slices.Concat(priorityTemplates(), c.objects, []object.Object{currentNode("n1", 1000, gib(4)), currentNode("n2", 1000, gib(4))})...)
			for i := range c.pending {
				w.create(testPod("high", fmt.Sprint("high-", i), nil, 1000, 0))
			}
			s := New()
			r := s.Place(w.v(), t0, 0)
			if got := victimsOf(r); got != c.victims {
				t.Errorf("the victims are %q, want %q", got, c.victims)
			}
			if (c.reason == "") != (len(r.Unplaced) == 0) || c.reason != "" && !strings.Contains(r.Unplaced[0].Reason, c.reason) {
				t.Errorf("unplaced are %+v, want a reason with %q", r.Unplaced, c.reason)
			}
			w.apply(r.Changes)
			if again := victimsOf(s.Place(w.v(), t0, 0)); again != "" {
				t.Errorf("the next round preempts %s, too", again)
			}
		})
	}
}

func TestRoomCountsOnlyThePodsThatMayBePreempted(t *testing.T) {
	a, b := runningPod("low-0", "n1", 900), runningPod("low-1", "n2", 900)
	a.Owner.Kind, b.Owner.Kind = object.KindStatefulSet, object.KindStatefulSet
	for least, want := range []int{4, 2, 0} {
		w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), currentNode("n2", 1000, gib(4)), withBudget("low", 2, least), a.Clone(), b.Clone())...)
		p := testPod("high", "high-0", nil, 500, 0)
		if n, why := New().Room(w.v(), p, w.v().Template(p), 5); n != want || strings.Contains(why, "disruption budget") != (least > 0) {
			t.Errorf("with a minimum of %d there is room for %d (%s), want %d", least, n, why, want)
		}
	}
}

// Autoscaling adds as many pods as Room counts, so all of them must then be placed.
func TestAllPodsThatRoomCountsArePlaced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		objects, members := priorityTemplates(), 0
		for i := range rapid.IntRange(1, 4).Draw(t, "nodes") {
			node := fmt.Sprint("n", i)
			objects = append(objects, currentNode(node, 2000, gib(4)))
			for range rapid.IntRange(0, 3).Draw(t, "members") {
				p := runningPod(fmt.Sprint("low-", members), node, 600)
				p.Owner.Kind = object.KindStatefulSet
				objects, members = append(objects, p), members+1
			}
		}
		w := newWorld(t, append(objects, withBudget("low", members, rapid.IntRange(0, members).Draw(t, "least")))...)
		size := object.CPU(rapid.IntRange(3, 14).Draw(t, "size") * 100)
		p := testPod("high", "high-0", nil, size, 0)
		room, _ := New().Room(w.v(), p, w.v().Template(p), 12)
		for i := range room {
			w.create(testPod("high", fmt.Sprint("high-", i), nil, size, 0))
		}
		if r := New().Place(w.v(), t0, 0); len(r.Unplaced) > 0 {
			t.Fatalf("there is room for %d pods, but these are unplaced: %+v", room, r.Unplaced)
		}
	})
}

func TestAPodThatHasChangedOnItsNodeIsPreempted(t *testing.T) {
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), runningPod("low-0", "n1", 900), testPod("low", "low-1", nil, 900, 0))...)
	s := New()
	s.Place(w.v(), t0, 0) // it reads the pods of the set
	changed := w.pod("low-0").Clone().(*object.Pod)
	changed.Spec.Binary = true
	var c object.Changeset
	c.Update(w.pod("low-0"), changed)
	w.apply(c)
	w.create(testPod("high", "high-0", nil, 1000, 0))
	if got := victimsOf(s.Place(w.v(), t0, 0)); got != "low-0" {
		t.Errorf("the victims are %q, want low-0", got)
	}
}

func TestTheRoomOfVictimsGoesToThePreemptingPod(t *testing.T) {
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)),
		runningPod("low-0", "n1", 500), runningPod("low-1", "n1", 500), testPod("high", "high-0", nil, 1000, 0))...)
	s := New()
	w.apply(s.Place(w.v(), t0, 0).Changes)
	w.create(testPod("low", "low-2", nil, 500, 0), testPod("low", "low-3", nil, 500, 0))
	for _, step := range []struct{ ends, placed string }{{"low-0", ""}, {"low-1", "high-0>n1"}} {
		var c object.Changeset
		c.Delete(w.pod(step.ends))
		w.apply(c)
		r := s.Place(w.v(), t0, 0)
		if w.apply(r.Changes); places(r) != step.placed || victimsOf(r) != "" {
			t.Fatalf("after the end of %s, %q is placed and %q preempted; want only %q", step.ends, places(r), victimsOf(r), step.placed)
		}
	}
}

func TestTwoWritersCannotUseTheSameSparePod(t *testing.T) {
	a, b := runningPod("low-0", "n1", 900), runningPod("low-1", "n2", 900)
	a.Owner.Kind, b.Owner.Kind = object.KindStatefulSet, object.KindStatefulSet
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), currentNode("n2", 1000, gib(4)),
		withBudget("low", 2, 1), a, b, testPod("high", "high-0", nil, 1000, 0))...)
	r := New().Place(w.v(), t0, 0)
	var drain object.Changeset
	drained := w.pod("low-1").Stopped("drained")
	drained.Spec.Disrupted = true
	drain.Update(w.pod("low-1"), drained)
	w.apply(drain)
	if _, err := w.store.Apply(w.index+1, r.Changes); victimsOf(r) != "low-0" || !object.IsCode(err, object.CodeConflict) {
		t.Errorf("the preemption of %q returned %v, want a conflict", victimsOf(r), err)
	}
}

func TestNoLowerOrSmallerSetOfVictimsIsEnough(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := func(most int, name string) (object.CPU, object.Bytes) {
			return object.CPU(rapid.IntRange(1, most).Draw(t, name+" cpu")), object.Bytes(rapid.IntRange(1, most).Draw(t, name+" memory"))
		}
		node := currentNode("n1", 0, 0)
		objects := append(priorityTemplates(), node)
		var pods []*object.Pod
		for i := range rapid.IntRange(1, 9).Draw(t, "pods") {
			p := runningPod(fmt.Sprint(rapid.SampledFrom([]string{"low-", "middle-"}).Draw(t, "set"), i), "n1", 0)
			p.Spec.CPU, p.Spec.Memory = size(9, "pod")
			node.Status.CPU, node.Status.Memory = node.Status.CPU+p.Spec.CPU, node.Status.Memory+p.Spec.Memory
			objects, pods = append(objects, p), append(pods, p)
		}
		cpu, memory := size(25, "need")
		priorities := map[string]int{"low": 1, "middle": 5}
		lowest, fewest := 0, 0
		for subset := range uint(1) << len(pods) {
			free, highest := object.Resource{}, 0
			for i, p := range pods {
				if subset>>i&1 == 1 {
					free = free.Add(object.Resource{CPU: p.Spec.CPU, Memory: p.Spec.Memory})
					highest = max(highest, priorities[p.Owner.Name])
				}
			}
			if n := bits.OnesCount(subset); free.CPU >= cpu && free.Memory >= memory && (fewest == 0 || highest < lowest || highest == lowest && n < fewest) {
				lowest, fewest = highest, n
			}
		}
		w := newWorld(t, append(objects, testPod("high", "high-0", nil, cpu, memory))...)
		if r := New().Place(w.v(), t0, 0); len(r.Preempted) != fewest || slices.ContainsFunc(r.Preempted, func(x object.Preemption) bool { return x.Priority > lowest }) {
			t.Fatalf("the victims are %q, and %d with a priority of up to %d are enough", victimsOf(r), fewest, lowest)
		}
	})
}

func TestAPodDoesNotTakeTheRoomThatWasMadeForItsSibling(t *testing.T) {
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), currentNode("n2", 1000, gib(4)),
		runningPod("low-0", "n1", 900), runningPod("middle-0", "n2", 900), pendingPod("high-1", 1000))...)
	w.apply(New().Place(w.v(), t0, 0).Changes)
	w.create(pendingPod("high-0", 1000))
	w.apply(New().Place(w.v(), t0, 0).Changes)
	if first, second := w.pod("high-1").Spec.Nominated, w.pod("high-0").Spec.Nominated; first != "n1" || second != "n2" {
		t.Errorf("the first pod waits for %q and the second for %q, want n1 and n2", first, second)
	}
}

func TestAPodThatHasLostItsRoomLeavesThatOfItsSibling(t *testing.T) {
	displaced, sibling := testPod("high", "high-0", nil, 1000, 0), testPod("high", "high-1", nil, 1000, 0)
	displaced.Spec.Nominated, sibling.Spec.Nominated = "n1", "n2"
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), currentNode("n2", 1000, gib(4)), runningPod("high-9", "n1", 900), displaced, sibling)...)
	if got := places(New().Place(w.v(), t0, 0)); got != "high-1>n2" {
		t.Errorf("placed %q, want high-1>n2", got)
	}
}

func TestAPreemptionWaitsForTheControllers(t *testing.T) {
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), runningPod("low-0", "n1", 900), pendingPod("high-0", 1000))...)
	b := &Binder{ControllersBusy: true}
	if r, _ := b.Place(New(), w.v(), t0); victimsOf(r) != "" {
		t.Fatal("the round did not wait")
	}
	if r, _ := b.Place(New(), w.v(), t0.Add(controllerPatience)); victimsOf(r) != "low-0" {
		t.Errorf("with controllers that stay busy, the victims are %q", victimsOf(r))
	}
}

// The rollout that stops a pod may be about to create the one that needs its room.
func TestANominationWaitsForTheControllers(t *testing.T) {
	stopping := runningPod("middle-0", "n1", 900)
	stopping.Spec.Stop = true
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), stopping, testPod("high", "high-0", nil, 1000, 0))...)
	b := Binder{ControllersBusy: true}
	if _, batches := b.Place(New(), w.v(), t0); len(batches) > 0 || !b.Postponed() {
		t.Errorf("the round has not waited, and has %d batches", len(batches))
	}
}

func TestPodsThatShareANewVolumePreemptOnlyOnItsNode(t *testing.T) {
	data := volume("data", "", 1)
	data.Spec.Shared = true
	w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), currentNode("n2", 1000, gib(4)), data,
		runningPod("low-0", "n1", 900), runningPod("low-1", "n2", 900))...)
	for _, name := range []string{"high-0", "high-1"} {
		p := pendingPod(name, 600)
		p.Spec.Volumes = writerOf(name, "data").Spec.Volumes
		w.create(p)
	}
	for _, want := range []string{"low-0", ""} {
		r := New().Place(w.v(), t0, 0)
		if w.apply(r.Changes); victimsOf(r) != want {
			t.Fatalf("the victims are %q, want %q; unplaced are %v", victimsOf(r), want, r.Unplaced)
		}
	}
}

// fullWorld has nodes with ten pods each and no room, and a waiting pod for each node that needs the room of five.
func fullWorld(t *testing.T, nodes int) *world {
	objects := priorityTemplates()
	for i := range nodes {
		n := currentNode(fmt.Sprint("n", i), 1000, gib(4))
		objects = append(objects, n, testPod("high", fmt.Sprint("high-", i), nil, 500, 0))
		for j := range 10 {
			p := runningPod(fmt.Sprint("low-", 10*i+j), n.Name, 100)
			p.Owner.Name += fmt.Sprint(j)
			objects = append(objects, p)
		}
	}
	return newWorld(t, objects...)
}

func TestTheWorkOfAPreemptingRoundIsLinear(t *testing.T) {
	const nodes = 100
	s := New()
	if r := s.Place(fullWorld(t, nodes).v(), t0, 0); len(r.Preempted) != 5*nodes {
		t.Fatalf("%d pods are preempted, want %d", len(r.Preempted), 5*nodes)
	}
	if steps := s.kernel.base + len(s.kernel.log); steps > 200*nodes {
		t.Errorf("the round has added or removed a pod %d times", steps)
	}
	if n := len(s.kernel.occupants.trials); n != nodes {
		t.Errorf("the kernel keeps %d trials for %d pods", n, nodes)
	}
}

func TestAPostponedRoundEndsAtItsFirstPreemption(t *testing.T) {
	s, b := New(), Binder{ControllersBusy: true}
	if b.Place(s, fullWorld(t, 5).v(), t0); !b.Postponed() || len(s.kernel.occupants.trials) != 1 {
		t.Errorf("the round has made room for %d pods; postponed: %t", len(s.kernel.occupants.trials), b.Postponed())
	}
}

func TestRoomDoesNotDependOnEarlierCalls(t *testing.T) {
	w, s := fullWorld(t, 3), New()
	v, p := w.v(), w.pod("high-0")
	for i := range 3 {
		if n, why := s.Room(v, p, v.Template(p), 10); n != 6 {
			t.Errorf("call %d finds room for %d pods (%s), want 6", i, n, why)
		}
		if i == 1 {
			s.Place(v, t0, 0)
		}
	}
}
