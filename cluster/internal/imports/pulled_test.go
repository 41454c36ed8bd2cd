package imports

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestPulledImagesAreCopiedForTheirNamespaceAndArchitecture(t *testing.T) {
	w := newWorld(t, "a", "a", "a", "a", "a")
	w.delete(object.ImageRecordOf("default", image)) // n1 has pulled it
	for node, is := range map[string][2]string{"n1": {"amd64", "5"}, "n2": {"amd64", "5"}, "n3": {"amd64", "5"}, "n4": {"amd64", "4"}, "n5": {"arm64", "5"}} {
		w.report(node, func(s *object.NodeStatus) {
			s.Attributes = map[string]string{"containerd": "2", "arch": is[0], object.FormatAttribute: is[1]}
		})
	}
	w.full = "n3"
	ref := "web:1@" + image
	web := deploymentOf("default", ref)
	w.create(web)
	w.create(deploymentOf("shop", ref))
	for range 2 {
		w.keeper().replicatePulled(t.Context(), map[pulledImage]time.Time{})
	}
	wantHolders := func(node, namespace, ref string, want ...string) {
		t.Helper()
		var got []string
		if c, ok := PulledSource(w.State(), node, namespace, ref); ok {
			got = c.Image.Import.Nodes
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s finds %s for %s on %v, want %v", node, ref, namespace, got, want)
		}
	}
	wantHolders("n3", "default", ref, "n1", "n2")
	wantHolders("n4", "default", ref, "n1", "n2")
	wantHolders("n5", "default", ref)
	wantHolders("n3", "shop", ref)
	wantHolders("n3", "default", "other:1@"+image)
	if size := w.State().ImportedSize("default"); size != 0 {
		t.Errorf("the copies use %s of the quota", size.Human())
	}

	for _, node := range []string{"n1", "n2"} {
		w.report(node, func(s *object.NodeStatus) { s.Condition = object.NodeLost })
	}
	wantHolders("n4", "default", ref) // or it would not ask the registry

	w.delete(deploymentOf("shop", ref).Ref())
	w.create(revisionOf(web, object.RevisionHealthy, w.now))
	running := Needed(w.State(), w.now)
	w.delete(web.Ref())
	if former := Needed(w.State(), w.now); len(running) != 1 || len(former) != 0 {
		t.Errorf("full disks keep %v for the workload, and %v for its revision", running, former)
	}
}
