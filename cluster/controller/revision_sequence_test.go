package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// in puts a deployment into a stack, by whose name it is named, too.
func in(stack string) func(*object.Deployment) {
	return func(d *object.Deployment) { named(stack)(d); d.Stack = stack }
}

// commitSequence applies objects as one plan: each group is a stack's, in one wave, and the stacks
// roll in this order.
func (w *world) commitSequence(stacks ...[]object.Object) {
	w.t.Helper()
	v := w.view()
	p := &object.Plan{Cause: "apply", Waves: 1}
	for _, objects := range stacks {
		for _, o := range objects {
			c := object.PlannedChange{Ref: o.Ref(), Wave: 1, After: object.Any{Object: o}}
			if old, ok := v.Get(o.Ref()); ok {
				c.Before = object.Any{Object: old}
			}
			p.Changes = append(p.Changes, c)
		}
		if stack := objects[0].Head().Stack; p.Stack == "" {
			p.Stack = stack
		} else {
			p.Then = append(p.Then, object.StackPart{Stack: stack, Waves: 1, Outputs: map[string]object.Output{"version": {Value: "new"}}})
		}
	}
	c, _ := object.Commit(p, v.Get, "ann", w.now)
	w.apply(c)
}

func (w *world) revisionOf(stack string, n int) *object.Revision {
	w.t.Helper()
	r, ok := state.Find[*object.Revision](w.view(), revisionRef(stack, n))
	if !ok {
		w.t.Fatalf("%s has no revision %d:\n%s", stack, n, w.dump())
	}
	return r
}

// phases returns the phases of a revision of each stack.
func (w *world) phases(n int, stacks ...string) string {
	var out []string
	for _, s := range stacks {
		out = append(out, string(w.revisionOf(s, n).Status.Phase))
	}
	return strings.Join(out, " ")
}

// versions returns the images that the stacks' deployments run.
func (w *world) versions(stacks ...string) string {
	var out []string
	for _, s := range stacks {
		out = append(out, strings.Join(sortedKeys(w.livePods(s)), "+"))
	}
	return strings.Join(out, " ")
}

var teams = []string{"platform", "pay", "shop"}

// threeStacks has a healthy revision 1 of three stacks with four pods each.
func threeStacks(t fataler) *world {
	w := newWorld(t, 3)
	for _, s := range teams {
		o := web("ok:1", 4, in(s))
		p := &object.Plan{Stack: s, Waves: 1, Outputs: map[string]object.Output{"version": {Value: "old"}}, Changes: []object.PlannedChange{{Ref: o.Ref(), Wave: 1, After: object.Any{Object: o}}}}
		c, _ := object.Commit(p, w.view().Get, "ann", w.now)
		w.apply(c)
	}
	w.until("three stacks", func(*state.Snapshot) bool { return w.phases(1, teams...) == "healthy healthy healthy" })
	return w
}

func (w *world) rollSequence(images ...string) {
	w.t.Helper()
	var stacks [][]object.Object
	for i, image := range images {
		stacks = append(stacks, one(web(image, 4, in(teams[i]))))
	}
	w.commitSequence(stacks...)
}

// oneAtATime fails the test if two stacks have pods that start.
func (w *world) oneAtATime() {
	w.watch = func(v *state.Snapshot) {
		starting := map[string]bool{}
		for p := range state.All[*object.Pod](v, object.KindPod) {
			if health.Live(p) && !p.Status.Ready {
				starting[p.Stack] = true
			}
		}
		if len(starting) > 1 {
			w.t.Fatalf("several stacks roll at once: %v\n%s", sortedKeys(starting), w.dump())
		}
	}
}

func TestSequenceRollsStackAfterStack(t *testing.T) {
	w := threeStacks(t)
	w.oneAtATime()
	w.rollSequence("ok:2", "ok:2", "ok:2")
	w.until("the second stack", func(*state.Snapshot) bool { return !w.revisionOf("platform", 2).Status.Rolled.IsZero() })
	if got := w.phases(2, teams...); got != "running running running" {
		t.Errorf("phases: %s", got)
	}
	if got := w.revisionOf("shop", 2).Status.Message; got != "waits for revision 2 of the stack pay" {
		t.Errorf("shop: %q", got)
	}
	w.until("the end", func(*state.Snapshot) bool { return w.phases(2, teams...) == "healthy healthy healthy" })
	if got := w.versions(teams...); got != "ok:2 ok:2 ok:2" {
		t.Errorf("runs %s", got)
	}
	for _, s := range teams {
		stack, _ := state.Find[*object.Stack](w.view(), ref(object.KindStack, s))
		if r := w.revisionOf(s, 2); stack.Status.Healthy != 2 || r.Status.Message != "" || r.Status.Ended.IsZero() {
			t.Errorf("%s: healthy %d, %+v", s, stack.Status.Healthy, r.Status)
		}
	}
	w.assertIdle()
}

func TestSequenceFailsAsAWhole(t *testing.T) {
	for _, c := range []struct {
		name   string
		images []string
		began  []string // the stacks whose pods are replaced
		do     func(*world)
	}{
		{"in the first stack", []string{"missing:2", "ok:2", "ok:2"}, []string{"platform"}, nil},
		{"in the second stack", []string{"ok:2", "crash:2", "ok:2"}, []string{"platform", "pay"}, nil},
		{"in the last stack", []string{"ok:2", "ok:2", "never:2"}, []string{"platform", "pay", "shop"}, nil},
		{"a person aborts the rollout of a deployment", []string{"ok:2", "ok:2", "ok:2"}, []string{"platform", "pay"}, func(w *world) {
			w.until("pay", func(*state.Snapshot) bool { return len(w.livePods("pay")["ok:2"]) > 0 })
			edit(w, ref(object.KindDeployment, "pay"), func(d *object.Deployment) { d.Spec.Aborted = d.Status.Set })
		}},
		{"a person aborts the revision of a stack that waits", []string{"ok:2", "ok:2", "ok:2"}, []string{"platform"}, func(w *world) {
			w.until("platform", func(*state.Snapshot) bool { return len(w.livePods("platform")["ok:2"]) > 0 })
			edit(w, revisionRef("shop", 2), func(r *object.Revision) { r.Spec.Aborted = "ben" })
		}},
		{"the stack that rolls is deleted", []string{"ok:2", "ok:2", "ok:2"}, []string{"platform", "pay"}, func(w *world) {
			w.until("pay", func(*state.Snapshot) bool { return len(w.livePods("pay")["ok:2"]) > 0 })
			s, _ := w.view().Get(ref(object.KindStack, "pay"))
			var c object.Changeset
			c.Delete(s)
			w.apply(c)
		}},
		{"the revision of a stack that waits is deleted", []string{"ok:2", "ok:2", "ok:2"}, []string{"platform"}, func(w *world) {
			w.until("platform", func(*state.Snapshot) bool { return len(w.livePods("platform")["ok:2"]) > 0 })
			var c object.Changeset
			c.Delete(w.revisionOf("pay", 2))
			w.apply(c)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := threeStacks(t)
			first := w.livePods("shop")["ok:1"]
			w.rollSequence(c.images...)
			if c.do != nil {
				c.do(w)
			}
			w.until("the end", func(v *state.Snapshot) bool {
				for r := range state.All[*object.Revision](v, object.KindRevision) {
					if !r.Status.Phase.Final() {
						return false
					}
				}
				return true
			})
			w.assertIdle()
			want := "ok:1 ok:1 ok:1"
			if strings.HasPrefix(c.name, "the stack that rolls") {
				want = "ok:1 ok:2 ok:1" // nothing can go back in a stack that is gone
			}
			if got := w.versions(teams...); got != want {
				t.Errorf("runs %s, want %s:\n%s", got, want, w.dump())
			}
			for _, s := range teams {
				stack, ok := state.Find[*object.Stack](w.view(), ref(object.KindStack, s))
				if _, kept := w.view().Get(revisionRef(s, 2)); ok && kept && stack.Spec.Outputs["version"].Value != "old" {
					t.Errorf("%s has the outputs %v", s, stack.Spec.Outputs)
				}
			}
			if !slices.Contains(c.began, "shop") && !slices.Equal(w.livePods("shop")["ok:1"], first) {
				t.Errorf("pods of shop were replaced")
			}
		})
	}
}

// The failed workload goes back at once, the stacks that have rolled go back one by one, and each revision says why.
func TestSequenceGoesBackInItsOrder(t *testing.T) {
	w := newWorld(t, 3)
	stacks := []string{"first", "second", "third", "fourth", "waits"}
	roll := func(images ...string) {
		var list [][]object.Object
		for i, s := range stacks {
			list = append(list, one(web(images[i], 4, in(s))))
		}
		w.commitSequence(list...)
	}
	roll("ok:1", "ok:1", "ok:1", "ok:1", "ok:1")
	w.until("the first version", func(*state.Snapshot) bool { return w.phases(1, stacks...) == "healthy healthy healthy healthy healthy" })
	roll("ok:2", "ok:2", "ok:2", "crash:2", "ok:2")
	w.until("the failure", func(*state.Snapshot) bool { return w.revisionOf("fourth", 2).Status.Phase == object.RevisionReverting })
	if got := w.phases(2, stacks...); got != "reverting reverting reverting reverting reverted" {
		t.Errorf("phases: %s", got)
	}
	const why = "fourth-2, a revision of another stack in the same release, has failed"
	for _, s := range []string{"second", "waits"} { // their readers may not read the fourth
		if got := w.revisionOf(s, 2).Status; got.Message != why || got.Object != revisionRef("fourth", 2) || got.Reason != object.ReasonCrashLoop {
			t.Errorf("%s does not say why: %+v", s, got)
		}
	}
	if got := w.revisionOf("first", 2).Status; !strings.HasPrefix(got.Message, why+": pod fourth-") || got.Object != ref(object.KindDeployment, "fourth") {
		t.Errorf("the first does not say why: %+v", got)
	}
	for i, s := range stacks[:2] {
		w.until(s+" has its old pods", func(*state.Snapshot) bool { return len(w.livePods(s)["ok:1"]) == 4 })
		if next, failed := w.livePods(stacks[i+1]), w.livePods("fourth"); len(next["ok:1"])+len(failed["crash:2"]) > 0 {
			t.Errorf("when %s has gone back, the next stack runs %v, and the failed one %v", s, next, failed)
		}
	}
	w.until("the end", func(*state.Snapshot) bool {
		return w.phases(2, stacks...) == "reverted reverted reverted reverted reverted"
	})
	w.assertIdle()
}

// With on_failure = "pause" the whole sequence waits for a person.
func TestSequencePauses(t *testing.T) {
	w := threeStacks(t)
	w.rollSequence("ok:2", "crash:2", "ok:2")
	edit(w, revisionRef("pay", 2), func(r *object.Revision) { r.Spec.OnFailure = "pause" })
	w.until("the pause", func(*state.Snapshot) bool { return w.revisionOf("pay", 2).Status.Phase == object.RevisionPaused })
	w.passTime(time.Hour)
	if got := w.phases(2, teams...); got != "running paused running" {
		t.Errorf("phases: %s", got)
	}
	t.Run("and goes on", func(t *testing.T) {
		w.mended = w.now
		edit(w, ref(object.KindDeployment, "pay"), func(d *object.Deployment) {
			if err := d.Retry(); err != nil {
				t.Fatal(err)
			}
		})
		w.until("the end", func(*state.Snapshot) bool { return w.phases(2, teams...) == "healthy healthy healthy" })
	})
}

// At the end of a random sequence all stacks run the new version, or all run the old one: with
// failures anywhere, nodes that are lost and come back, and masters that change at any moment.
//
//tier:long
func TestRandomSequences(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, 3)
		n := rapid.IntRange(2, 5).Draw(t, "stacks")
		var stacks []string
		for i := range n {
			stacks = append(stacks, fmt.Sprintf("s%d", i))
		}
		images := []string{"ok:2", "ok:2", "ok:2", "ok:2", "once:2", "crash:2", "missing:2", "breaks:2"}
		var old, next [][]object.Object
		for _, s := range stacks {
			old = append(old, one(web("ok:1", 2, in(s))))
			next = append(next, one(web(rapid.SampledFrom(images).Draw(t, s), 2, in(s))))
		}
		w.commitSequence(old...)
		w.until("the old version", func(*state.Snapshot) bool { return w.revisionOf(stacks[n-1], 1).Status.Phase == object.RevisionHealthy })
		w.commitSequence(next...)
		for range rapid.IntRange(0, 8).Draw(t, "events") {
			w.passTime(time.Duration(rapid.IntRange(0, 15).Draw(t, "seconds")) * time.Second)
			switch node := rapid.SampledFrom([]string{"n1", "n2"}).Draw(t, "node"); rapid.IntRange(0, 4).Draw(t, "event") {
			case 0, 1:
				w.queue = NewQueue(All()) // another master leads
				w.queue.Seed(w.view())
			case 2, 3:
				w.setNodeLost(node, !w.dead[node])
			case 4:
				s := rapid.SampledFrom(stacks).Draw(t, "aborted")
				if r := w.revisionOf(s, 2); r.RollsInSequence() {
					edit(w, r.Ref(), func(r *object.Revision) { r.Spec.Aborted = "ben" })
				}
			}
		}
		for _, node := range sortedKeys(maps.Clone(w.dead)) {
			if w.dead[node] {
				w.setNodeLost(node, false)
			}
		}
		w.assertIdle()
		w.passTime(10 * time.Minute)
		phases := map[string]bool{}
		for _, s := range stacks {
			r := w.revisionOf(s, 2)
			phases[string(r.Status.Phase)] = true
			image := r.Spec.Changes[0].After.Object.(*object.Deployment).Spec.Pod.Containers[0].Image
			if r.Status.Phase == object.RevisionReverted {
				image = "ok:1"
			}
			if got := w.versions(s); got != image {
				t.Fatalf("%s is %s and runs %s:\n%s", r.Name, r.Status.Phase, got, w.dump())
			}
		}
		if len(phases) != 1 || !phases["healthy"] && !phases["reverted"] {
			t.Fatalf("the stacks ended apart: %v\n%s", sortedKeys(phases), w.dump())
		}
	})
}

// A stack may wait for long. What people change meanwhile is kept, when it rolls and when it goes back,
// unless the plan is about the same field.
func TestSequenceKeepsWhatPeopleChange(t *testing.T) {
	for _, last := range []string{"ok:2", "crash:2"} {
		t.Run(last, func(t *testing.T) {
			w := threeStacks(t)
			w.rollSequence("ok:2", "ok:2", last)
			scale := func(name string, n int) {
				edit(w, ref(object.KindDeployment, name), func(d *object.Deployment) { d.Spec.Replicas = n })
			}
			scale("pay", 6)
			w.until("pay", func(*state.Snapshot) bool { return !w.revisionOf("pay", 2).Status.Rolled.IsZero() })
			if n := len(w.livePods("pay")["ok:2"]); n != 6 {
				t.Errorf("pay rolled with %d pods", n)
			}
			scale("platform", 5)
			edit(w, ref(object.KindDeployment, "platform"), func(d *object.Deployment) { d.Spec.Pod.Containers = []object.Container{{Name: "main", Image: "ok:3"}} })
			w.assertIdle()
			want := map[string]int{"ok:2": 6}
			if last != "ok:2" {
				want = map[string]int{"ok:1": 6}
			}
			if now := w.livePods("pay"); len(now) != 1 || len(now[sortedKeys(want)[0]]) != 6 {
				t.Errorf("pay runs %v, want %v", now, want)
			}
			platform := w.deployment("platform")
			if image := platform.Spec.Pod.Containers[0].Image; platform.Spec.Replicas != 5 || (image == "ok:3") != (last == "ok:2") {
				t.Errorf("platform has %d of %s", platform.Spec.Replicas, image)
			}
			if !slices.ContainsFunc(platform.Edits, func(e object.Edit) bool { return e.Path == "replicas" && e.Before == "4" && e.After == "5" }) {
				t.Errorf("the change is no drift any more: %+v", platform.Edits)
			}
		})
	}
}
