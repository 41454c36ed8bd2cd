package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// binderRun drives a Binder in virtual time, and refuses every binding of the pods whose names begin
// with "bad".
type binderRun struct {
	*world
	Binder
	now    time.Time
	rounds int
	healed bool
	// took is how long a round takes.
	took time.Duration
}

func (r *binderRun) until(end time.Time) {
	s := New()
	for !r.now.After(end) {
		if r.rounds++; r.rounds > 5000 {
			r.fail("the rounds do not end")
		}
		_, batches := r.Place(s, r.v(), r.now)
		for _, b := range batches {
			var err error
			if i := slices.IndexFunc(b.Changes.Changes, bindsBadPod); i >= 0 && !r.healed {
				err = object.Errorf(object.CodeConflict, b.Changes.Changes[i].Ref, "an injected fault")
			} else {
				r.apply(b.Changes)
			}
			_, records := r.Done(r.v(), b, err, r.now)
			for _, c := range records {
				r.apply(c)
			}
		}
		r.now = r.now.Add(r.took)
		if at, ok := r.NextWake(); len(batches) == 0 && !ok {
			return
		} else if len(batches) == 0 && at.After(r.now) {
			r.now = at
		}
	}
}

func bindsBadPod(c object.Change) bool {
	return c.Ref.Kind == object.KindPod && c.Part == object.PartSpec && strings.HasPrefix(c.Ref.Name, "bad")
}

func TestRefusedBindingStopsOnlyItself(t *testing.T) {
	// The node has room for two pods, and the refused one is the first in the order.
	r := &binderRun{now: t0, world: newWorld(t, testNode("n1", "a", 2000, gib(8)),
		template("bad", object.PodTemplate{}), template("good", object.PodTemplate{}),
		testPod("bad", "bad-0", nil, 1000, 0), testPod("good", "good-0", nil, 1000, 0))}
	r.until(t0)
	if r.pod("good-0").Spec.Node != "n1" || r.v().Count(object.KindEvent) != 0 {
		t.Fatalf("at first: good-0 is on %q, and there are %d events", r.pod("good-0").Spec.Node, r.v().Count(object.KindEvent))
	}
	r.until(t0.Add(time.Minute))
	e, ok := state.Find[*object.Event](r.v(), object.RefusalRef(podRef("bad-0")))
	if !ok || !e.StillRefused(r.now) || !e.Spec.First.Equal(t0) || !strings.Contains(e.Spec.Message, "an injected fault") {
		t.Errorf("event: %+v", e)
	}
	if m := r.pod("bad-0").Status.Message; !strings.Contains(m, "an injected fault") || r.RefusedPods() != 1 || r.rounds > 60 {
		t.Errorf("message %q, %d refused pods, %d rounds", m, r.RefusedPods(), r.rounds)
	}
	r.healed = true
	r.until(r.now.Add(time.Minute))
	if p := r.pod("bad-0"); p.Spec.Node != "n1" || p.Status.Message != "" || r.RefusedPods() != 0 {
		t.Errorf("after the fault: %+v", p)
	}
}

func TestRefusedBindingsTakeNoRoom(t *testing.T) {
	// Rounds are so slow that a refused pod is always due again.
	r := &binderRun{now: t0, took: 6 * time.Second, world: newWorld(t, testNode("n1", "a", 1000, gib(8)),
		template("bad", object.PodTemplate{}), template("good", object.PodTemplate{}), testPod("good", "good-0", nil, 1000, 0))}
	r.create(testPod("bad", "bad-0", nil, 1000, 0))
	r.until(t0.Add(time.Minute))
	if r.pod("good-0").Spec.Node != "n1" {
		t.Errorf("good-0 has no node: %s", r.pod("good-0").Status.Message)
	}
}

func TestSplitKeepsBindingsWhole(t *testing.T) {
	var c object.Changeset
	volume := func(name string) *object.PersistentVolume {
		return &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: name}}
	}
	bind := func(name, mounts string) {
		p := testPod("s", name, nil, 0, 0)
		p.Spec.Volumes = []object.PodVolume{{Volume: mounts}}
		c.Update(p, p)
		c.UpdateStatus(p, p)
	}
	for i := range 400 {
		x := volume(fmt.Sprint("v", i))
		c.Update(x, x)
		bind(fmt.Sprint("p", i), x.Name)
	}
	bind("second", "v0")
	bind("reader", "old")
	c.Expect = []object.Expectation{{Ref: volume("old").Ref(), Version: 1}}

	batchOf, total := map[string]int{}, 0
	batches := split(c, func(pod object.Ref) bool { return pod.Name == "p7" })
	for i, b := range batches {
		for _, x := range b.Changes.Changes {
			if at, known := batchOf[x.Ref.Name]; known && at != i {
				t.Errorf("%s is in two batches", x.Ref)
			}
			batchOf[x.Ref.Name] = i
			total++
		}
		if got, want := len(b.Changes.Expect) == 1, slices.Contains(b.pods, podRef("reader")); got != want {
			t.Errorf("batch %d expects %v", i, b.Changes.Expect)
		}
	}
	for i := range 400 {
		if batchOf[fmt.Sprint("p", i)] != batchOf[fmt.Sprint("v", i)] {
			t.Errorf("p%d is apart from its volume", i)
		}
	}
	if total != len(c.Changes) || len(batches) != 4 || batchOf["second"] != batchOf["v0"] || len(batches[batchOf["p7"]].pods) != 1 {
		t.Errorf("%d of %d changes in %d batches; second is in %d, p7 in %d", total, len(c.Changes), len(batches), batchOf["second"], batchOf["p7"])
	}
}

func TestRoomForAWaitingPodWaitsForTheControllers(t *testing.T) {
	pod := testPod("web", "web-0", nil, 1000, 0)
	pod.Status.Wait = object.WaitEnding
	w := newWorld(t, testNode("n1", "a", 2000, gib(8)), template("web", object.PodTemplate{}), pod)
	binds := func(b *Binder, now time.Time) bool {
		_, batches := b.Place(New(), w.v(), now)
		return len(batches) > 0
	}
	b := &Binder{ControllersBusy: true}
	if binds(b, t0) {
		t.Fatal("the round did not wait")
	}
	at, ok := b.NextWake()
	if !ok || at != t0.Add(controllerPatience) || !binds(b, at) {
		t.Fatalf("with controllers that stay busy, the next round is due at %s (%t), and has to bind the pod", at, ok)
	}
	binds(b, t0)
	b.ControllersBusy = false
	if at, ok := b.NextWake(); !ok || at.After(t0) || !binds(b, t0) {
		t.Fatalf("with idle controllers, the next round is due at %s (%t), and has to bind the pod", at, ok)
	}
}
