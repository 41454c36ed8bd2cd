package scheduler

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// A round in which 2,000 members of as many sets get their first volumes, on 1,000 nodes of which one is full.
func BenchmarkPlaceNewVolumes(b *testing.B) {
	objects := []object.Object{template("t", object.PodTemplate{})}
	for i := range 1000 {
		room := gib(1000)
		if i == 7 {
			room = 0
		}
		objects = append(objects, disk(fmt.Sprintf("n%04d", i), map[string]object.Bytes{object.DefaultClass: room}, nil))
	}
	for i := range 2000 {
		name := fmt.Sprintf("p%04d", i)
		p := writerOf(name, name)
		p.Owner = object.Ref{Kind: object.KindStatefulSet, Namespace: "default", Name: name}
		objects = append(objects, volume(name, "", gib(1)), p)
	}
	w := newWorld(b, objects...)
	v := w.v()
	for b.Loop() {
		if r := New().Place(v, t0, 0); len(r.Placed) != 2000 {
			b.Fatal(len(r.Placed))
		}
	}
}

// A round in which 1,000 deployments, each with a job that backs it up, get their first volumes on 1,000 nodes.
func BenchmarkPlaceVolumesWithLaterUsers(b *testing.B) {
	objects := []object.Object{template("t", object.PodTemplate{})}
	for i := range 1000 {
		name := fmt.Sprintf("n%04d", i)
		objects = append(objects, disk(name, map[string]object.Bytes{object.DefaultClass: gib(1000)}, nil), jobOf(name, name))
		objects = append(objects, app(name, gib(1), gib(1))...)
	}
	v := newWorld(b, objects...).v()
	for b.Loop() {
		if r := New().Place(v, t0, 0); len(r.Placed) != 1000 {
			b.Fatal(len(r.Placed))
		}
	}
}
