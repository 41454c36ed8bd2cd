package scheduler

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// ordered returns a world with two nodes of 1,000 each, and a running revision with a start order.
func ordered(t *testing.T, order []object.PlannedStart, objects ...object.Object) *world {
	t.Helper()
	return withRevision(t, func(r *object.Revision) { r.Spec.Order = order }, objects...)
}

// withRevision is ordered for any running revision.
func withRevision(t *testing.T, edit func(*object.Revision), objects ...object.Object) *world {
	t.Helper()
	stack := running("shop", nil)
	rev := stack[1].(*object.Revision)
	rev.Spec.Time = t0
	edit(rev)
	return newWorld(t, slices.Concat(priorityTemplates(), stack, objects, []object.Object{currentNode("n1", 1000, gib(4)), currentNode("n2", 1000, gib(4))})...)
}

// startsOf returns the starts of a text such as "low-0>n1 high-0>n2".
func startsOf(text string) (starts []object.PlannedStart) {
	for _, x := range strings.Fields(text) {
		pod, node, _ := strings.Cut(x, ">")
		starts = append(starts, object.PlannedStart{Pod: podRef(pod), Node: node, Queues: node != ""})
	}
	return starts
}

func pendingPod(name string, cpu object.CPU) *object.Pod {
	set, _, _ := strings.Cut(name, "-")
	return testPod(set, name, nil, cpu, 0)
}

func TestPodsStartInTheOrderOfThePlan(t *testing.T) {
	for name, c := range map[string]struct {
		order   string
		arrives []string // one after another, each when the scheduler is idle
		want    string
	}{
		"an early pod waits":                    {"low-0>n1 middle-0>n1", []string{"middle-0", "low-0"}, "low-0>n1, middle-0>n1"},
		"other nodes do not wait":               {"low-0>n1 middle-0>n2", []string{"middle-0", "low-0"}, "middle-0>n2, low-0>n1"},
		"a pod that never started is last":      {"low-0>n1 middle-0>", []string{"middle-0", "low-0"}, "low-0>n1, middle-0>n2"},
		"a replica has another number":          {"low-0>n2 middle-0>n2 low-1>n1", []string{"middle-0", "low-1", "low-0"}, "low-1>n2, middle-0>n2, low-0>n1"},
		"a pod outside the order does not wait": {"low-0>n1", []string{"middle-0"}, "middle-0>n1"},
		"the planned node is gone":              {"low-0>n9 middle-0>n9", []string{"middle-0"}, "middle-0>n1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := ordered(t, startsOf(c.order))
			var got []string
			for _, pod := range c.arrives {
				w.create(pendingPod(pod, 400))
				rounds, _ := w.placeAll()
				got = append(got, rounds...)
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("placed %q, want %s", got, c.want)
			}
		})
	}
}

// The revisions of a restore run side by side, and only the first has the order.
func TestAnOrderLastsUntilAllRevisionsOfItsPlanHaveEnded(t *testing.T) {
	for together, want := range map[bool]string{true: "", false: "middle-0>n1"} {
		first := running("first", nil)
		rev := first[1].(*object.Revision)
		rev.Spec.Time, rev.Spec.Order, rev.Status.Phase = t0, startsOf("low-0>n1 middle-0>n1"), object.RevisionHealthy
		w := newWorld(t, append(priorityTemplates(), currentNode("n1", 1000, gib(4)), pendingPod("middle-0", 400))...)
		if together {
			w.create(append(first, running("second", nil)...)...)
		} else {
			w.create(first...)
			w.create(running("second", nil)...)
		}
		if got := places(New().Place(w.v(), t0, 0)); got != want {
			t.Errorf("in one plan: %t; placed %q, want %q", together, got, want)
		}
	}
}

// A revision is complete while its last old pods still stop, and the replacements of its victims wait for their room.
func TestAnOrderOutlastsItsRevisionForTheReplacementsOfVictims(t *testing.T) {
	victim := []object.PlannedVictim{{Pod: podRef("low-1"), For: podRef("high-0")}}
	for name, c := range map[string]struct {
		victims []object.PlannedVictim
		after   time.Duration
		want    string
	}{
		"just after the end": {victim, time.Second, "low-0>n2"},
		"much later":         {victim, plannedPatience, "low-0>n1"},
		"without victims":    {nil, time.Second, "low-0>n1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := withRevision(t, func(r *object.Revision) {
				r.Spec.Order, r.Spec.Victims = startsOf("low-0>n2"), c.victims
				r.Status.Phase, r.Status.Ended = object.RevisionHealthy, t0
			}, pendingPod("low-0", 400))
			if got := places(New().Place(w.v(), t0.Add(c.after), 0)); got != c.want {
				t.Errorf("placed %q, want %q", got, c.want)
			}
		})
	}
}

func TestAnOrderIsGivenUpWhenNoStepIsUnderWay(t *testing.T) {
	starts := startsOf("low-0>n1 middle-0>n1 low-1>n2 middle-1>n2")
	w := ordered(t, starts, pendingPod("middle-0", 400))
	var b Binder
	place := func(now time.Time) string {
		r, _ := b.Place(New(), w.v(), now)
		w.apply(r.Changes)
		return places(r)
	}
	if got := place(t0); got != "" {
		t.Fatalf("placed %q before its turn", got)
	}
	due, _ := b.NextWake()
	if want := t0.Add(plannedPatience); due != want {
		t.Fatalf("the next round is due at %s, want %s", due, want)
	}
	if got := place(due); got != "middle-0>n1" {
		t.Fatalf("placed %q when the pod was overdue", got)
	}
	if !slices.ContainsFunc(slices.Collect(w.v().List(object.KindEvent)), func(o object.Object) bool { return o.(*object.Event).Spec.Reason == "start_order" }) {
		t.Error("no event says that the order was given up")
	}
	w.create(pendingPod("middle-1", 400))
	if got := place(due); got == "" {
		t.Error("the next pod waits again")
	}
}

func TestAnOrderIsGivenUpWhenAutoscalingAddsPods(t *testing.T) {
	for decided, want := range map[time.Time]string{t0.Add(-time.Second): "", t0.Add(time.Second): "middle-0>n1"} {
		set, p := withBudget("middle", 2, 0), pendingPod("middle-0", 400)
		set.Spec.Autoscale, p.Owner.Kind = &object.Autoscale{Min: 1, Max: 9, CPU: 50}, set.Kind
		set.Status.Rollout.Scale = &object.ScaleStatus{From: 1, Replicas: 2, At: decided, Readings: []object.ScaleReading{{Target: "cpu"}}}
		w := ordered(t, startsOf("low-0>n1 middle-0>n1"), set, p)
		if got := places(New().Place(w.v(), t0.Add(2*time.Second), 0)); got != want {
			t.Errorf("after a decision at %s, placed %q, want %q", decided, got, want)
		}
	}
}

// A daemon set is complete without a pod that is unplaceable, and the next wave may be what makes room for it.
func TestAPodThatWasUnplaceableInTheForecastIsSoInTheApply(t *testing.T) {
	for _, pod := range []string{"middle-0", "high-0"} {
		starts := startsOf("low-9>n1 " + pod + ">n1")
		starts[1].Unplaceable = true
		w := ordered(t, starts, runningPod("low-0", "n1", 900), runningPod("low-1", "n2", 900), pendingPod(pod, 500))
		if r := New().Place(w.v(), t0, 0); len(r.Unplaced) != 1 || victimsOf(r) != "" {
			t.Errorf("for %s, %v is unplaced and %q preempted", pod, r.Unplaced, victimsOf(r))
		}
	}
}

func TestAnOldMemberDoesNotTakeTheTurnOfItsSuccessor(t *testing.T) {
	starts := startsOf("low-0>n1 low-0>")
	starts[0].Template, starts[1].Template = "middle", "low"
	old := pendingPod("low-0", 400)
	old.Owner.Kind = object.KindStatefulSet
	if rounds, _ := ordered(t, starts, old).placeAll(); len(rounds) > 0 {
		t.Errorf("placed %q, which the forecast has replaced before it started", rounds)
	}
}

func TestAPodThatWaitedForRolloutsStartsIfThePlanShowedIt(t *testing.T) {
	for order, want := range map[string]string{"low-0>n1": "low-0>n1", "middle-0>n1": ""} {
		member := pendingPod("low-0", 400)
		member.Owner.Kind, member.Status.Wait = object.KindStatefulSet, object.WaitRoom
		w := ordered(t, startsOf(order), withBudget("low", 1, 0), member) // its controller has not seen the set
		if rounds, _ := w.placeAll(); strings.Join(rounds, " ") != want {
			t.Errorf("with the order %s, placed %q", order, rounds)
		}
	}
}

func TestAnUnplaceablePodThatThePlanReplacesTakesNoRoom(t *testing.T) {
	for order, want := range map[string]string{"low-0>": "", "middle-0>n2": "low-0>n1"} {
		member := pendingPod("low-0", 400)
		member.Owner.Kind, member.Status.Reason = object.KindStatefulSet, object.ReasonUnplaceable
		w := ordered(t, startsOf(order), withBudget("low", 1, 0), member) // its controller has not seen the set
		if rounds, _ := w.placeAll(); strings.Join(rounds, " ") != want {
			t.Errorf("with the order %s, placed %q", order, rounds)
		}
	}
}

func TestAPreemptionFollowsThePlan(t *testing.T) {
	starts := startsOf("high-0>n1")
	starts[0].Preempts = true
	victim := object.PlannedVictim{Pod: podRef("low-0"), Workload: pendingPod("low-0", 0).Owner, For: podRef("high-0"), Least: 2}
	starting := runningPod("low-1", "n1", 500)
	starting.Status.Ready = false
	w := withRevision(t, func(r *object.Revision) { r.Spec.Order, r.Spec.Victims = starts, []object.PlannedVictim{victim} },
		runningPod("low-0", "n1", 500), starting, runningPod("low-2", "n2", 1000), pendingPod("high-0", 500))
	if got := victimsOf(New().Place(w.v(), t0, 0)); got != "" {
		t.Fatalf("%s is preempted, although fewer pods remain ready than the plan showed", got)
	}
	ready := *w.pod("low-1")
	ready.Status.Ready = true
	var c object.Changeset
	c.UpdateStatus(w.pod("low-1"), &ready)
	w.apply(c)
	if got := victimsOf(New().Place(w.v(), t0, 0)); got != "low-0" {
		t.Errorf("the victims are %q, and the plan showed low-0", got)
	}
}

func TestAPodThatWaitsForItsTurnIsWokenByReadiness(t *testing.T) {
	before := &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "default", Name: "low"}, Spec: object.ReplicaSetSpec{Replicas: 2}}
	after := *before
	after.Status.Ready = 1
	ready := state.Event{Op: object.OpUpdate, Part: object.PartStatus, Ref: before.Ref(), Before: before, After: &after}
	var b Binder
	if b.Concerns(ready) {
		t.Error("readiness starts a round although no pod waits")
	}
	b.Place(New(), ordered(t, startsOf("low-0>n1 middle-0>n1"), pendingPod("middle-0", 400)).v(), t0)
	if !b.Concerns(ready) {
		t.Error("readiness starts no round although a pod waits")
	}
}

func TestTheExplanationOfAPodFollowsTheOrder(t *testing.T) {
	w := ordered(t, startsOf("low-0>n2 middle-0>n2"), pendingPod("middle-0", 400))
	if e, err := New().Explain(w.v(), podRef("middle-0")); err != nil || e.Best != "n2" {
		t.Errorf("%q, %v", e.Summary, err)
	}
}

func TestAnOrderIsGivenUpWhenANodeIsLost(t *testing.T) {
	for since, want := range map[time.Time]string{t0.Add(-time.Second): "", t0.Add(time.Second): "middle-0>n1"} {
		lost := currentNode("n3", 1000, gib(4))
		lost.Status.Condition, lost.Status.Since = object.NodeLost, since
		w := ordered(t, startsOf("low-0>n1 middle-0>n1"), lost, pendingPod("middle-0", 400))
		if got := places(New().Place(w.v(), t0.Add(2*time.Second), 0)); got != want {
			t.Errorf("after a loss at %s, placed %q, want %q", since, got, want)
		}
	}
}

func TestAPlannedNodeGetsWorseVictimsOnlyIfThePlanShowedAPreemption(t *testing.T) {
	for shown, want := range map[bool]string{false: "low-0", true: "middle-0 middle-1"} {
		starts := []object.PlannedStart{{Pod: podRef("high-0"), Node: "n1", Preempts: shown}}
		w := ordered(t, starts, runningPod("middle-0", "n1", 500), runningPod("middle-1", "n1", 500), runningPod("low-0", "n2", 1000), pendingPod("high-0", 1000))
		if got := victimsOf(New().Place(w.v(), t0, 0)); got != want {
			t.Errorf("the plan showed a preemption: %t; the victims are %q, want %q", shown, got, want)
		}
	}
}
