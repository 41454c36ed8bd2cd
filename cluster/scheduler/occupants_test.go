package scheduler

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A scheduler that reads only the pods that matter decides and explains as one that has read them all.
func TestUnreadPodsDoNotMatter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		var nodes []string
		for i := range rapid.IntRange(1, 6).Draw(t, "nodes") {
			n := withGPU(drawNode(t, i))
			w.create(n)
			nodes = append(nodes, n.Name)
		}
		for set := range 6 {
			name, spec := fmt.Sprint("set", set), drawTemplate(t)
			if rapid.IntRange(0, 3).Draw(t, "device") == 0 {
				spec.Containers = append(spec.Containers, needsGPU)
			}
			w.create(template(name, *spec))
			labels := map[string]string{"app": rapid.SampledFrom([]string{"x", "y", "z"}).Draw(t, "app")}
			cpu := object.CPU(rapid.SampledFrom([]int{0, 100, 700}).Draw(t, "cpu"))
			for i := range rapid.IntRange(0, 3).Draw(t, "bound") {
				w.create(bound(testPod(name, fmt.Sprint(name, "-", i), labels, cpu, 0), rapid.SampledFrom(nodes).Draw(t, "node")))
			}
			if set < 2 {
				w.create(testPod(name, name+"-new", labels, cpu, 0))
			}
		}
		lazy, informed := New(), New()
		informed.sync(w.v())
		informed.kernel.readPods(state.All[*object.Pod](w.v(), object.KindPod))
		lazy.Explains = func(object.Ref) bool { return true }
		informed.Explains = lazy.Explains
		if got, want := lazy.Place(w.v(), t0, 0), informed.Place(w.v(), t0, 0); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v\nbut with all pods\n%+v", got.Explained, want.Explained)
		}
	})
}

// A round reads the pods of the waiting pod's set, and afterwards only those that have changed.
func TestRoundsReadOnlyWhatMatters(t *testing.T) {
	w := newWorld(t, testNode("n1", "a", 64_000, gib(64)), template("others", object.PodTemplate{}), template("web", object.PodTemplate{}))
	for i := range 50 {
		w.create(bound(testPod("others", fmt.Sprint("others-", i), nil, 10, 0), "n1"))
	}
	s := New()
	for i := range 20 {
		w.create(testPod("web", fmt.Sprint("web-", i), nil, 10, 0))
		logged := 0
		if s.kernel != nil {
			logged = s.kernel.base + len(s.kernel.log)
		}
		w.apply(s.Place(w.v(), t0, 0).Changes)
		k := s.kernel
		if read := len(k.occupants.pods); read != i || k.nodes[0].used.Pods != 50+i+1 {
			t.Fatalf("round %d has read %d pods and counts %d", i, read, k.nodes[0].used.Pods)
		}
		if updates := k.base + len(k.log) - logged; updates > 4 {
			t.Fatalf("round %d has updated its node %d times", i, updates)
		}
	}
	if slices.ContainsFunc(s.kernel.nodes[0].pods, func(c *class) bool { return c.key.set.Name == "others" }) {
		t.Error("it has read the pods of another set")
	}
}

// Finding the class of a member does not go through those of all other members.
func TestMembersHaveClassesOfTheirOwn(t *testing.T) {
	k, spec := newKernel(readWeights(newWorld(t).v()), nil), &object.PodTemplate{}
	for i := range 100 {
		member := testPod("db", fmt.Sprint("db-", i), map[string]string{"app": "db", object.LabelIndex: fmt.Sprint(i)}, 10, 0)
		if c := k.class(member, spec); c.next != nil || k.class(member, spec) != c {
			t.Fatalf("the class of member %d is chained to another one, or is not found again", i)
		}
	}
}
