package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
)

// running returns a stack and its first revision, which is running and has planned some nodes.
func running(stack string, placements map[string]string, changes ...object.RevisionChange) []object.Object {
	return []object.Object{
		&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: stack}, Spec: object.StackSpec{Revision: 1}},
		&object.Revision{
			Meta:   object.Meta{Kind: object.KindRevision, Name: object.RevisionName(stack, 1)},
			Spec:   object.RevisionSpec{Stack: stack, Number: 1, Placements: placements, Changes: changes},
			Status: object.RevisionStatus{Phase: object.RevisionRunning, Wave: 1},
		},
	}
}

// placeAll runs rounds until one changes nothing, and returns what each has placed. It fails the
// test if a changeset is refused.
func (w *world) placeAll() (rounds []string, nodes map[string]string) {
	s, nodes := New(), map[string]string{}
	for range 100 {
		r := s.Place(w.v(), t0, 0)
		if r.Changes.Empty() {
			return rounds, nodes
		}
		w.apply(r.Changes)
		if len(r.Placed) > 0 {
			rounds = append(rounds, places(r))
		}
		for _, x := range r.Placed {
			nodes[x.Pod.Namespace+"/"+x.Pod.Name] = x.Node
		}
	}
	w.fail("the rounds do not end")
	return nil, nil
}

func TestPlannedPodsClaimTheirVolumes(t *testing.T) {
	shared := volume("a", "", gib(3))
	shared.Spec.Shared = true
	reader := writerOf("q", "a")
	reader.Spec.Volumes[0].ReadOnly = true
	twice := writerOf("p", "a", "a")
	twice.Spec.Volumes[0].Name, twice.Spec.Volumes[0].ReadOnly = "again", true
	for name, test := range map[string]struct {
		objects []object.Object
		want    string
	}{
		"two pods share a new volume": {[]object.Object{shared, writerOf("p", "a"), writerOf("q", "a")}, "p>n2, q>n2"},
		"a writer and a reader":       {[]object.Object{volume("a", "", gib(3)), writerOf("p", "a"), reader}, "p>n2, q>n2"},
		"two writers":                 {[]object.Object{volume("a", "", gib(3)), writerOf("p", "a"), writerOf("q", "a")}, "p>n2"},
		"one volume under two names":  {[]object.Object{volume("a", "", gib(3)), twice}, "p>n2"},
		"room for only one":           {[]object.Object{volume("a", "", gib(3)), volume("b", "", gib(3)), writerOf("p", "a"), writerOf("q", "b")}, "p>n2, q>n1"},
	} {
		t.Run(name, func(t *testing.T) {
			room := map[string]object.Bytes{object.DefaultClass: gib(5)}
			w := newWorld(t, disk("n1", room, nil), disk("n2", room, nil), template("t", object.PodTemplate{}))
			w.create(running("shop", map[string]string{"default/p": "n2", "default/q": "n2"})...)
			for _, o := range test.objects {
				o.Head().Stack = "shop"
			}
			w.create(test.objects...)
			if rounds, _ := w.placeAll(); strings.Join(rounds, ", ") != test.want {
				t.Errorf("placed %q, want %s", rounds, test.want)
			}
		})
	}
}

// A pod of a daemon set that does not fit on its node must not keep a volume from other pods.
func TestAPodThatIsNotPlacedClaimsNothing(t *testing.T) {
	daemon := writerOf("d", "a")
	daemon.Owner = object.Ref{Kind: object.KindDaemonSet, Namespace: "default", Name: "d"}
	daemon.Spec.Within, daemon.Spec.Memory = &object.Within{By: "node", In: []string{"n1"}}, gib(100)
	w := newWorld(t, disk("n1", nil, nil), template("t", object.PodTemplate{}), volume("a", "", 1), daemon, writerOf("p", "a"))
	if rounds, _ := w.placeAll(); !slices.Equal(rounds, []string{"p>n1"}) {
		t.Errorf("placed %q", rounds)
	}
}

// drawStorage returns nodes, volumes of all forms, waiting pods of the stack "shop" that mount
// them, and jobs that will.
func drawStorage(t *rapid.T) (objects []object.Object, nodes []string) {
	number := func(label string, least, most int) int { return rapid.IntRange(least, most).Draw(t, label) }
	for i := range number("nodes", 1, 4) {
		nodes = append(nodes, fmt.Sprint("n", i))
		objects = append(objects, disk(nodes[i], map[string]object.Bytes{object.DefaultClass: gib(float64(number("room", 0, 8))), "nas": gib(4)}, nil))
	}
	var volumes []string
	for i := range number("volumes", 1, 6) {
		x := volume(fmt.Sprint("v", i), rapid.SampledFrom([]string{"", "", "nas"}).Draw(t, "class"), gib(float64(number("size", 1, 3))))
		x.Spec.Shared = rapid.Bool().Draw(t, "shared")
		if number("placed", 0, 3) == 3 {
			x.Spec.Node = rapid.SampledFrom(nodes).Draw(t, "on")
			if x.Spec.Class == "" && rapid.Bool().Draw(t, "imported") {
				x.Spec.Source.Imported, x.Spec.Source.Path = true, "/srv/data"
			}
		}
		objects, volumes = append(objects, x), append(volumes, x.Name)
	}
	objects = append(objects, template("t", object.PodTemplate{}), template("host", object.PodTemplate{
		Volumes:    []object.Volume{{Name: "dir", HostPath: "/srv/data"}},
		Containers: []object.Container{{Mounts: []object.Mount{{Volume: "dir", Path: "/data"}}}},
	}))
	for i := range number("pods", 1, 8) {
		p := writerOf(fmt.Sprint("p", i), rapid.SliceOfN(rapid.SampledFrom(volumes), 0, 3).Draw(t, "mounts")...)
		for j := range p.Spec.Volumes {
			p.Spec.Volumes[j].Name, p.Spec.Volumes[j].ReadOnly = fmt.Sprint("m", j), rapid.Bool().Draw(t, "read only")
		}
		p.Stack, p.Spec.Memory = "shop", gib(float64(number("memory", 0, 5)))
		p.Spec.Template = rapid.SampledFrom([]string{"t", "t", "host"}).Draw(t, "template")
		switch number("owner", 0, 4) {
		case 3:
			p.Owner = object.Ref{Kind: object.KindReplicaSet, Namespace: "default", Name: "set"}
		case 4:
			p.Owner = object.Ref{Kind: object.KindDaemonSet, Namespace: "default", Name: "daemon"}
			p.Spec.Within = &object.Within{By: "node", In: []string{rapid.SampledFrom(nodes).Draw(t, "home")}}
		}
		objects = append(objects, p)
	}
	for i := range number("jobs", 0, 2) {
		objects = append(objects, jobOf(fmt.Sprint("j", i), rapid.SliceOfN(rapid.SampledFrom(volumes), 1, 3).Draw(t, "job mounts")...))
	}
	return objects, nodes
}

// jobOf returns a job with a schedule that mounts volumes.
func jobOf(name string, volumes ...string) *object.Job {
	j := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "default", Name: name}, Spec: object.JobSpec{Schedule: "03:00", Replicas: 1}}
	for i, v := range volumes {
		j.Spec.Pod.Volumes = append(j.Spec.Pod.Volumes, object.Volume{Name: fmt.Sprint("m", i), Volume: v})
	}
	return j
}

// Every round's changeset applies, whatever was planned, and no pod is left without a node or a
// reason. With the placements of a forecast as its plan, the scheduler repeats that forecast.
func TestAnApplyRepeatsItsForecast(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		objects, nodes := drawStorage(t)
		run := func(planned map[string]string) ([]string, map[string]string) {
			w := newWorld(t, slices.Concat(objects, running("shop", planned))...)
			rounds, placed := w.placeAll()
			for p := range w.v().Pending() {
				if p.Status.Message == "" {
					t.Fatalf("%s waits without a reason", p.Name)
				}
			}
			return rounds, placed
		}
		forecast, placements := run(nil)
		if applied, _ := run(placements); !slices.Equal(applied, forecast) {
			t.Fatalf("the forecast has the rounds %q, and the apply %q", forecast, applied)
		}
		outdated := map[string]string{}
		for _, pod := range slices.Sorted(maps.Keys(placements)) {
			outdated[pod] = rapid.SampledFrom(nodes).Draw(t, "planned")
		}
		run(outdated)
	})
}

// A revision also plans the pods of other stacks that it restarts or evicts, as long as it runs.
func TestRevisionsPlanPodsOfOtherStacks(t *testing.T) {
	w := newWorld(t, disk("n1", nil, nil), disk("n2", nil, nil), disk("n3", nil, nil), template("t", object.PodTemplate{}))
	w.create(running("shop", map[string]string{"default/own": "n2"})...)
	w.create(running("older", map[string]string{"default/reader": "n2"})...)
	w.create(running("base", map[string]string{"default/own": "n3", "default/reader": "n3", "default/stackless": "n3"})...)
	own, reader := writerOf("own"), writerOf("reader")
	own.Stack, reader.Stack = "shop", "shop"
	w.create(own, reader, writerOf("stackless"))
	s := New()
	if got, want := places(s.Place(w.v(), t0, 0)), "own>n2 reader>n3 stackless>n3"; got != want {
		t.Errorf("placed %s, want %s", got, want)
	}
	base, _ := w.v().Get(object.Ref{Kind: object.KindRevision, Name: "base-1"})
	var c object.Changeset
	c.SetStatus(base, &object.RevisionStatus{Phase: object.RevisionHealthy})
	w.apply(c)
	if got, want := places(s.Place(w.v(), t0, 0)), "own>n2 reader>n2 stackless>n1"; got != want {
		t.Errorf("after the revision has ended: placed %s, want %s", got, want)
	}
}

// A rollback can bring back the pod names that an earlier restart has planned.
func TestTheNewerOfAnOperationAndARevisionPlansAPod(t *testing.T) {
	for _, c := range []struct{ stack, last, want string }{
		{"base", "revision", "reader>n3"}, {"base", "operation", "reader>n2"},
		{"own", "revision", "reader>n3"}, {"own", "operation", "reader>n2"},
	} {
		w := newWorld(t, disk("n1", nil, nil), disk("n2", nil, nil), disk("n3", nil, nil), template("t", object.PodTemplate{}))
		ref := object.OperationPlanOf("default")
		plans := [][]object.Object{
			{&object.OperationPlan{Meta: object.Meta{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}, Spec: object.OperationPlanSpec{Nodes: map[string]string{"default/reader": "n2"}, Until: t0.Add(time.Minute)}}},
			running(c.stack, map[string]string{"default/reader": "n3"}),
		}
		if c.last == "operation" {
			slices.Reverse(plans)
		}
		w.create(plans[0]...)
		w.create(plans[1]...)
		reader := writerOf("reader")
		reader.Stack = "own"
		w.create(reader)
		if got := places(New().Place(w.v(), t0, 0)); got != c.want {
			t.Errorf("with a revision of %s, after the %s: placed %s, want %s", c.stack, c.last, got, c.want)
		}
	}
}

// Without a plan, all of these pods would go to n1.
func TestAPodWithAnotherNumberGoesToThePlannedNode(t *testing.T) {
	for name, test := range map[string]struct {
		planned  map[string]string
		stopping string
		pods     []string
		want     map[string]string
	}{
		"a former pod still has its name": {
			planned: map[string]string{"default/web-0": "n2", "default/web-1": "n3"}, stopping: "web-0", pods: []string{"web-1", "web-2"},
			want: map[string]string{"default/web-1": "n3", "default/web-2": "n2"},
		},
		"a former pod has ended early": {
			planned: map[string]string{"default/web-1": "n2", "default/web-2": "n3"}, pods: []string{"web-0", "web-1"},
			want: map[string]string{"default/web-0": "n3", "default/web-1": "n2"},
		},
		"there are more pods than planned": {
			planned: map[string]string{"default/web-0": "n2", "default/api-1": "n3"}, pods: []string{"web-0", "web-1"},
			want: map[string]string{"default/web-0": "n2", "default/web-1": "n1"},
		},
	} {
		w := newWorld(t, testNode("n1", "a", 64000, gib(64)), testNode("n2", "a", 4000, gib(8)), testNode("n3", "a", 4000, gib(8)), template("web", object.PodTemplate{}))
		if test.stopping != "" {
			p := bound(testPod("web", test.stopping, nil, 1000, 0), "n1")
			p.Spec.Stop = true
			w.create(p)
		}
		w.create(running("shop", test.planned)...)
		for _, name := range test.pods {
			p := testPod("web", name, nil, 1000, 0)
			p.Stack = "shop"
			w.create(p)
		}
		if _, got := w.placeAll(); !maps.Equal(got, test.want) {
			t.Errorf("%s: placed %v, want %v", name, got, test.want)
		}
	}
}

func TestAnOperationPlacesPodsWithoutAStack(t *testing.T) {
	w := newWorld(t, testNode("n1", "a", 64000, gib(64)), testNode("n2", "a", 4000, gib(8)), template("web", object.PodTemplate{}),
		&object.OperationPlan{
			Meta: object.Meta{Kind: object.KindOperationPlan, Namespace: "default", Name: object.OperationPlanName},
			Spec: object.OperationPlanSpec{Nodes: map[string]string{"default/web-0": "n2"}, Until: t0.Add(time.Minute)},
		})
	w.create(testPod("web", "web-0", nil, 1000, 0))
	if got := places(New().Place(w.v(), t0, 0)); got != "web-0>n2" {
		t.Errorf("placed %s", got)
	}
}
