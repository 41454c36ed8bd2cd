package view

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

func TestSummaryNamesUnplannedVictims(t *testing.T) {
	r := viewtest.Revision(object.RevisionHealthy)
	r.Status.Kept, r.Status.Preemptions, r.Status.UnplannedPreemptions = 12, 3, 2 // the client may not read one of them
	r.Status.Victims = []object.Victim{
		{Pod: viewtest.Ref(object.KindPod, "batch-0"), Node: "n1"}, {Pod: viewtest.Ref(object.KindPod, "batch-1"), Node: "n2", Unplanned: true},
	}
	var out strings.Builder
	if err := Applied(&out, Result{Revision: r}, display.Options{}); err != nil {
		t.Fatal(err)
	}
	want := "The plan did not hold: 12 of 12 placements, 3 pods preempted, 2 of them unplanned.\n" +
		"  shop/batch-1 on n2 was preempted, which the plan did not show\n  … and 1 more pod\n"
	if !strings.Contains(out.String(), want) {
		t.Errorf("the summary is\n%s\nwant\n%s", &out, want)
	}
}

func TestProgressAndWhyShowWhatAPodWaitsFor(t *testing.T) {
	const message = "waits for earlier steps of the plan"
	d := viewtest.Deployment("web:2", 6)
	d.Status = object.DeploymentStatus{Observed: d.Version, Phase: object.RolloutProgressing}
	pod := &object.Pod{
		Meta:   object.Meta{Kind: object.KindPod, Namespace: "shop", Name: "web-7f9c-0", Owner: d.Ref()},
		Status: object.PodStatus{Message: message, Since: viewtest.Now},
	}
	rev := viewtest.Revision(object.RevisionRunning)
	rev.Status.Opened = append(rev.Status.Opened, d.Ref())
	for waited, shown := range map[time.Duration]bool{time.Second: false, 5 * time.Second: true} {
		var progress, why strings.Builder
		now := viewtest.Now.Add(waited)
		if err := NewProgress(&progress, display.Options{}).Update(Rollout{Revision: rev, Objects: []object.Object{d, pod}, Now: now}); err != nil {
			t.Fatal(err)
		}
		if err := RolloutWhy(&why, d, []*object.Pod{pod}, now, display.Options{}); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{progress.String(), why.String()} {
			if strings.Contains(text, "web-7f9c-0: "+message) != shown {
				t.Errorf("after %s:\n%s", waited, text)
			}
		}
	}
}
