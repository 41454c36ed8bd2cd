package imports

import (
	"context"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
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
