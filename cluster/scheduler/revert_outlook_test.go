package scheduler

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// reverted is a deployment with one replica whose failed version runs on a node.
type reverted struct {
	name             string
	restored, failed object.CPU
	node             string
	waits            bool // its restored pod exists
}

// newRevert returns nodes with some CPU, and a running revert of some deployments.
func newRevert(t *testing.T, nodes []object.CPU, deployments ...reverted) *world {
	w := newWorld(t)
	for i, cpu := range nodes {
		w.create(testNode(fmt.Sprint("n", i+1), "a", cpu, gib(8)))
	}
	rev := &object.Revision{
		Meta:   object.Meta{Kind: object.KindRevision, Name: object.RevisionName("s", 3), Stack: "s"},
		Spec:   object.RevisionSpec{Stack: "s", Number: 3, Parent: 2, Cause: object.CauseRevert},
		Status: object.RevisionStatus{Phase: object.RevisionRunning},
	}
	for _, x := range deployments {
		version := func(cpu object.CPU) *object.Deployment {
			d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: x.name, Stack: "s"}}
			d.Spec.Replicas = 1
			d.Spec.Pod.Containers = []object.Container{{Name: "c", Resources: object.Resources{CPU: cpu}}}
			return d
		}
		d := version(x.restored)
		d.Status.Set = x.name + "-good"
		d.Status.Baseline = &object.Baseline{Ready: 1, Revert: true}
		w.create(d)
		podOf := func(set string, cpu object.CPU) *object.Pod {
			w.create(template(set, version(cpu).Spec.Pod), &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "default", Name: set, Stack: "s", Owner: d.Ref()}})
			p := testPod(set, set+"-0", nil, cpu, 0)
			p.Stack = "s"
			return p
		}
		w.create(bound(podOf(x.name+"-bad", x.failed), x.node))
		if x.waits {
			w.create(podOf(d.Status.Set, x.restored))
		}
		rev.Spec.Changes = append(rev.Spec.Changes, object.RevisionChange{
			Ref: d.Ref(), Op: object.OpUpdate, Before: object.Any{Object: version(x.failed)}, After: object.Any{Object: version(x.restored)},
		})
	}
	w.create(&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "s"}, Spec: object.StackSpec{Revision: 3}}, rev)
	return w
}

// The pod of the large deployment does not exist yet, and will fit only on n1.
func TestRevertLeavesRoomForItsOtherPods(t *testing.T) {
	for name, x := range map[string]struct {
		nodes         []object.CPU
		placed, unfit string
	}{
		"another node fits":             {nodes: []object.CPU{1500, 800, 500}, placed: "small-good-0>n2"},
		"the failed version fills it":   {nodes: []object.CPU{1500, 0, 800}, unfit: crowdsOutRevert},
		"both pods fit on n1":           {nodes: []object.CPU{1750, 800, 500}, placed: "small-good-0>n1"},
		"the revert fails in any event": {nodes: []object.CPU{1500, 0, 500}, placed: "small-good-0>n1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRevert(t, x.nodes, reverted{"small", 750, 250, "n3", true}, reverted{"large", 1000, 250, "n3", false})
			r, unfit := New().Place(w.v(), t0, 0), ""
			if len(r.Unplaced) > 0 {
				unfit = r.Unplaced[0].Reason
			}
			if places(r) != x.placed || unfit != x.unfit {
				t.Errorf("the round placed %q and found %q, want %q and %q", places(r), unfit, x.placed, x.unfit)
			}
		})
	}
}

func TestRevertWaitsForANodeThatLeavesRoom(t *testing.T) {
	w := newRevert(t, []object.CPU{1500, 750}, reverted{"small", 750, 750, "n2", true}, reverted{"large", 1000, 250, "n1", false})
	failed := w.pod("small-bad-0")
	stopping := *failed
	stopping.Spec.Stop = true
	c := object.Changeset{Author: "test", Time: t0}
	c.Update(failed, &stopping)
	w.apply(c)
	w.apply(New().Place(w.v(), t0, 0).Changes)
	if p := w.pod("small-good-0"); p.Spec.Node != "" || p.Status.Message != "waits until pods on n2 have ended" {
		t.Errorf("the pod has the node %q and the message %q", p.Spec.Node, p.Status.Message)
	}
}

// Only n1 has room for a pod now. If a takes it, it frees too little for b.
func TestRevertBeginsWithThePodThatFreesMost(t *testing.T) {
	w := newRevert(t, []object.CPU{1000, 500, 1000}, reverted{"a", 1000, 500, "n2", true}, reverted{"b", 1000, 1000, "n3", true})
	if got := places(New().Place(w.v(), t0, 0)); got != "b-good-0>n1" {
		t.Errorf("the round placed %q", got)
	}
}

// A declared pod has no template of its own once it has been admitted, and its successor may go to another node.
func TestRevertCountsOnTheRoomOfADeclaredPod(t *testing.T) {
	w := newRevert(t, []object.CPU{1500, 1000, 500}, reverted{"small", 750, 250, "n3", true}, reverted{"large", 1000, 250, "n3", false})
	declared := bound(testPod("declared", "declared", nil, 1000, 0), "n2")
	declared.Owner = object.Ref{}
	declared.Status.Phase, declared.Status.Ready = object.PodRunning, true
	w.create(template("declared", object.PodTemplate{}), declared)
	rev, _ := w.v().NewestRevision("s")
	next := rev.Clone().(*object.Revision)
	next.Spec.Changes = append(next.Spec.Changes, object.RevisionChange{Ref: declared.Ref(), Op: object.OpUpdate, After: object.Any{Object: declared}})
	c := object.Changeset{Author: "test", Time: t0}
	c.Update(rev, next)
	w.apply(c)
	if got := places(New().Place(w.v(), t0, 0)); got != "small-good-0>n1" {
		t.Errorf("the round placed %q", got)
	}
}
