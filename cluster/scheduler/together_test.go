package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// appOf returns a deployment that mounts volumes.
func appOf(name string, memory object.Bytes, volumes ...string) *object.Deployment {
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: name}}
	d.Spec.Replicas, d.Spec.Pod = 1, jobOf(name, volumes...).Spec.Pod
	d.Spec.Pod.Containers = []object.Container{{Resources: object.Resources{Memory: memory}}}
	return d
}

// app returns a deployment with one volume of the same name, and its waiting pod.
func app(name string, size, memory object.Bytes) []object.Object {
	p := writerOf(name, name)
	p.Owner, p.Spec.Memory = object.Ref{Kind: object.KindReplicaSet, Namespace: "default", Name: name}, memory
	return []object.Object{volume(name, "", size), appOf(name, memory, name), p}
}

// later returns a running revision of another stack that creates objects in its next wave.
func later(objects ...object.Object) []object.Object {
	var changes []object.RevisionChange
	for _, o := range objects {
		changes = append(changes, object.RevisionChange{Op: object.OpCreate, Ref: o.Ref(), Wave: 2, After: object.Any{Object: o}})
	}
	return running("other", nil, changes...)
}

func TestVolumesThatAreMountedTogether(t *testing.T) {
	list := func(o ...object.Object) []object.Object { return o }
	on := func(j *object.Job, node string) *object.Job {
		j.Spec.Pod.Constraints = []object.Constraint{{Attribute: "node", Value: node}}
		return j
	}
	placed := func(name, node string) *object.PersistentVolume {
		x := volume(name, "", gib(1))
		x.Spec.Node = node
		return x
	}
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"}}
	set.Spec.Replicas, set.Spec.Pod.Volumes = 2, []object.Volume{{Name: "data", Size: gib(3)}}
	checked := appOf("web", 0)
	checked.Spec.Update.Checks = []object.Check{{Name: "smoke", Run: &object.RunSource{Pod: jobOf("", "a", "b").Spec.Pod}}}
	busy := bound(testPod("busy", "busy-0", nil, 0, gib(3)), "n1")
	busy.Spec.Template = "t"
	stopping := busy.Stopped("replaced")
	a, b := app("a", gib(1), 0), app("b", gib(1), 0)
	// n1 and n2 have room for 4Gi of volumes, and n3 for 9Gi.
	for name, test := range map[string]struct {
		objects []object.Object
		want    string
	}{
		"unrelated volumes are spread": {slices.Concat(a, b), "a>n1 b>n2"},
		"a job with a schedule":        {slices.Concat(a, b, list(jobOf("backup", "a", "b"))), "a>n1 b>n1"},
		"the pod of a check":           {slices.Concat(a, b, list(checked)), "a>n1 b>n1"},
		"through a third volume":       {slices.Concat(a, b, list(volume("c", "", 1), jobOf("j", "a", "c"), jobOf("k", "c", "b"))), "a>n1 b>n1"},
		"not through network storage":  {slices.Concat(a, b, list(volume("c", "nas", 1), jobOf("j", "a", "c"), jobOf("k", "c", "b"))), "a>n1 b>n2"},
		"a later wave":                 {slices.Concat(a, b, later(appOf("both", 0, "a", "b"))), "a>n1 b>n1"},
		"room for a later volume":      {slices.Concat(a, later(volume("c", "", gib(5)), jobOf("j", "a", "c"))), "a>n3"},
		"room for future members":      {slices.Concat(a, list(set, jobOf("j", "a", "db-0-data", "db-1-data"))), "a>n3"},
		"a later constraint":           {slices.Concat(a, list(on(jobOf("j", "a"), "n2"))), "a>n2"},
		"a volume that has a node":     {slices.Concat(a, list(placed("c", "n2"), jobOf("j", "a", "c"))), "a>n2"},
		"a job that can run nowhere":   {slices.Concat(a, b, list(on(jobOf("j", "a", "b"), "n9"))), "a>n1 b>n1"},
		"volumes that are apart":       {slices.Concat(a, list(placed("c", "n2"), placed("d", "n3"), jobOf("j", "a", "c", "d"))), "a>n1"},
		"no node holds both":           {slices.Concat(app("a", 1, gib(5)), app("b", 1, gib(5)), list(jobOf("j", "a", "b"))), "a>n1 b>n2"},
		"memory for all users": {slices.Concat(app("a", 1, gib(1)), app("b", 1, gib(6)), list(busy, jobOf("j", "a", "b"),
			&object.Scheduling{Meta: object.Meta{Kind: object.KindScheduling, Name: object.DefaultScheduling}, Spec: binpack()})), "a>n2 b>n2"},
		"stopping pods do not count": {slices.Concat(app("a", 1, gib(1)), app("b", 1, gib(6)), list(stopping, jobOf("j", "a", "b"),
			&object.Scheduling{Meta: object.Meta{Kind: object.KindScheduling, Name: object.DefaultScheduling}, Spec: binpack()})), "a>n1"},
		"room is reserved": {slices.Concat(app("a", gib(3), 0), list(volume("c", "", gib(2)), placed("d", "n1"), jobOf("j", "c", "d"))), "a>n2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, template("t", object.PodTemplate{}))
			for i, room := range []float64{4, 4, 9} {
				w.create(disk(fmt.Sprint("n", i+1), map[string]object.Bytes{object.DefaultClass: gib(room)}, nil))
			}
			w.create(test.objects...)
			if rounds, _ := w.placeAll(); strings.Join(rounds, " ") != test.want {
				t.Errorf("placed %q, want %s", rounds, test.want)
			}
		})
	}
}

func binpack() object.SchedulingSpec {
	s := object.StandardScheduling()
	s.Algorithm = object.AlgorithmBinpack
	return s
}

// A node that is full for now does not separate volumes for good: the pod says where they belong.
func TestANewVolumeWaitsForTheNodeOfItsGroup(t *testing.T) {
	there := volume("c", "", 1)
	there.Spec.Node = "n1"
	busy := bound(testPod("busy", "busy-0", nil, 0, gib(7)), "n1")
	busy.Spec.Template = "t"
	w := newWorld(t, append(app("a", 1, gib(2)), disk("n1", nil, nil), disk("n2", nil, nil), template("t", object.PodTemplate{}), there, busy, jobOf("backup", "a", "c"))...)
	r := New().Place(w.v(), t0, 0)
	want := "0 of 2 nodes fit: 1 its new volumes belong elsewhere (on n1, for job.backup, deployment.a), 1 memory (asks 2Gi, 1Gi free at most)"
	if len(r.Unplaced) != 1 || r.Unplaced[0].Reason != want {
		t.Errorf("placed %q, unplaced %q", places(r), r.Unplaced)
	}
}

func TestANodeWithoutRoomSaysSo(t *testing.T) {
	room := func(n float64) map[string]object.Bytes { return map[string]object.Bytes{object.DefaultClass: gib(n)} }
	only := template("t", object.PodTemplate{Constraints: []object.Constraint{{Attribute: "node", Value: "n3"}}})
	w := newWorld(t, disk("n1", room(9), nil), disk("n2", room(9), nil), disk("n3", room(1), nil), only, volume("a", "", gib(2)), volume("b", "", gib(20)), writerOf("p", "a"), writerOf("q", "b"))
	want := map[string]string{
		"p": "0 of 3 nodes fit: 2 constraint node = n3, 1 no room for its volumes (n3 has 1Gi left for volumes of the class default, and 2Gi is needed)",
		"q": "no room for its volumes: n1 has 9Gi left for volumes of the class default, and 20Gi is needed",
	}
	s := New()
	r := s.Place(w.v(), t0, 0)
	if len(r.Unplaced) != len(want) {
		t.Fatalf("unplaced %q", r.Unplaced)
	}
	for _, u := range r.Unplaced {
		e, err := s.Explain(w.v(), u.Pod)
		if u.Reason != want[u.Pod.Name] || err != nil || e.Summary != u.Reason || e.Best != "" || !strings.HasPrefix(u.Advice(), "Make the new volumes smaller") {
			t.Errorf("%s: %q, explained as %q (%v), with the advice %q", u.Pod.Name, u.Reason, e.Summary, err, u.Advice())
		}
	}
}
