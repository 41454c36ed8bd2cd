package imports

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func digestOf(build rune) string { return "sha256:" + strings.Repeat(string(build), 64) }

// release writes a revision that replaces one build with another.
func (w *world) release(from, to rune, cause string, phase object.RevisionPhase) *object.Deployment {
	running := func(build rune) *object.Deployment {
		return deploymentOf("default", "berth.invalid/web:src-"+string(build)+"@"+digestOf(build))
	}
	r := revisionOf(running(to), phase, w.now)
	r.Spec.Number, r.Spec.Cause = w.State().Count(object.KindRevision)+1, cause
	r.Name = object.RevisionName("a", r.Spec.Number)
	r.Spec.Changes[0].Op, r.Spec.Changes[0].Before.Object = object.OpUpdate, running(from)
	w.create(r)
	return running(to)
}

// The builds 1 to 3 were released, 4 was reverted, and 5 waits for its apply. The image a was imported by hand.
func TestOldBuildsGiveWay(t *testing.T) {
	for name, x := range map[string]struct {
		disk   object.DiskUsage
		node   string
		rounds int
		want   string
	}{
		"enough room":          {object.DiskUsage{Capacity: 100, Free: 20}, "n1", 9, "12345a"},
		"a large disk":         {object.DiskUsage{Capacity: 1 << 40, Free: 30 << 30}, "n1", 9, "12345a"},
		"the oldest is first":  {object.DiskUsage{Capacity: 100, Free: 19}, "n1", 1, "2345a"},
		"the disk stays full":  {object.DiskUsage{Capacity: 100}, "n1", 9, "235a"},
		"no inodes are left":   {object.DiskUsage{Capacity: 100, Free: 90, Inodes: 100}, "n1", 9, "235a"},
		"an unrecorded holder": {object.DiskUsage{Capacity: 100}, "n2", 1, "12345a"},
	} {
		w := newWorld(t, "a", "a")
		for _, build := range "12345" {
			content := &object.ImageImport{Tags: []string{"berth.invalid/web:src-" + string(build)}, Nodes: []string{"n1"}}
			w.create(object.NewImageRecord(object.ImageRecordSpec{Namespace: "default", Digest: digestOf(build), Import: content, Used: build != '5'}, w.now))
		}
		w.report(x.node, func(s *object.NodeStatus) {
			s.Images = nil
			for _, build := range "12345a" {
				s.Images = append(s.Images, object.PresentImage(digestOf(build)))
			}
		})
		w.release('1', '2', "apply", object.RevisionHealthy)
		w.release('2', '3', "apply", object.RevisionHealthy)
		w.release('3', '4', "apply", object.RevisionReverted)
		w.create(w.release('4', '3', object.CauseRevert, object.RevisionHealthy))

		k := w.keeper()
		k.Usage = func(context.Context) []object.NodeUsage { return []object.NodeUsage{{Node: x.node, Disk: &x.disk}} }
		for range x.rounds {
			k.relieve(t.Context())
		}
		got := ""
		for _, build := range "12345a" {
			if w.State().ImageRecord("default", "@"+digestOf(build)) != nil {
				got += string(build)
			}
		}
		if got != x.want || (w.dropped != "") != isCrowded(x.disk) {
			t.Errorf("%s: the cluster has %s, want %s; a node has dropped an image of %q", name, got, x.want, w.dropped)
		}
	}
}

// Each step imports an image under a tag, applies what a tag means, or applies it and is reverted.
func TestOldImportsGiveWay(t *testing.T) {
	for name, x := range map[string]struct{ steps, want string }{
		"each release has its tag":         {"import:1:v1 apply:v1 import:2:v2 apply:v2 import:3:v3 apply:v3 import:4:v4 apply:v4", "34"},
		"the releases share a tag":         {"import:1:main apply:main import:2:main apply:main import:3:main apply:main", "23"},
		"some imports were never applied":  {"import:1:main import:2:other import:3:main apply:main import:4:main apply:main import:5:main", "12345"},
		"a reverted release was replaced":  {"import:1:main apply:main import:2:main fail:main import:3:main apply:main", "13"},
		"a reverted release holds the tag": {"import:1:main apply:main import:2:main fail:main", "12"},
		"an old release is imported again": {"import:1:v1 apply:v1 import:2:v2 apply:v2 import:3:v3 apply:v3 import:1:v1", "123"},
		"a rollout may still be reverted":  {"import:1:v1 apply:v1 import:2:v2 apply:v2 import:3:v3 apply:v3 import:4:v4 begin:v4", "34"},
	} {
		for _, namespace := range []string{"default", ""} {
			w := newWorld(t, "a")
			var running object.Object
			revise := func(next object.Object, cause string, phase object.RevisionPhase) {
				r := revisionOf(next, phase, w.now)
				r.Spec.Number, r.Spec.Cause = w.State().Count(object.KindRevision)+1, cause
				r.Name = object.RevisionName("a", r.Spec.Number)
				r.Spec.Changes[0].Op, r.Spec.Changes[0].Before.Object = object.OpUpdate, running
				w.create(r)
				running = next
			}
			digests := map[string]string{} // by tag
			for step := range strings.FieldsSeq(x.steps) {
				w.now = w.now.Add(time.Minute)
				words := strings.Split(step, ":")
				tag := "localhost/web:" + words[len(words)-1]
				previous, next := running, deploymentOf("default", tag+"@"+digests[tag])
				switch words[0] {
				case "import":
					digests[tag] = digestOf(rune(words[1][0]))
					content := &object.ImageImport{Repository: "localhost/web", Tags: []string{tag}, Nodes: []string{"n1"}}
					images := []object.ImageRecordSpec{{Namespace: namespace, Digest: digests[tag], Import: content}}
					w.write(func(v *state.Snapshot, c *object.Changeset) { Record(v, c, images) })
					w.report("n1", func(s *object.NodeStatus) {
						s.Images = slices.Sorted(slices.Values(append(s.Images, object.PresentImage(digests[tag]))))
					})
				case "apply":
					revise(next, "apply", object.RevisionHealthy)
				case "begin":
					revise(next, "apply", object.RevisionRunning)
				case "fail":
					revise(next, "apply", object.RevisionReverted)
					revise(previous, object.CauseRevert, object.RevisionHealthy)
				}
			}
			w.create(running)

			for range 9 {
				if _, err := w.Evict(t.Context(), "n1"); err != nil {
					t.Fatal(err)
				}
			}
			got := ""
			for _, release := range "12345" {
				if _, exists := w.State().Get(object.ImageRecordOf(namespace, digestOf(release))); exists {
					got += string(release)
				}
			}
			if got != x.want {
				t.Errorf("%s: the namespace %q has the images %s, want %s", name, namespace, got, x.want)
			}
		}
	}
}
