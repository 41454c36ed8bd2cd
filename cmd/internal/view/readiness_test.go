package view

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

func TestAWorkloadThatServesNothingIsNotStable(t *testing.T) {
	for replicas, want := range map[int]string{0: "stable", 2: "unavailable"} {
		d := viewtest.Deployment("web:1", replicas)
		d.Spec.Replicas, d.Status = replicas, object.DeploymentStatus{Phase: object.RolloutStable, Observed: d.Version}
		var out strings.Builder
		err := errors.Join(
			Table(&out, object.KindDeployment, []object.Object{d}, false, viewtest.Now, display.Options{}),
			Facts(&out, Description{Object: d, Now: viewtest.Now}, display.Options{}),
			RolloutWhy(&out, d, nil, viewtest.Now, display.Options{}))
		if err != nil || strings.Count(out.String(), want) < 3 {
			t.Errorf("want %q in each view: %v\n%s", want, err, &out)
		}
		if _, how := (&object.InstanceParts{Objects: []object.Any{{Object: d}}}).Wrong(); (how == "") != (replicas == 0) {
			t.Errorf("with %d replicas, its instance is %q", replicas, how)
		}
	}
}

func TestALostPodIsNotReady(t *testing.T) {
	p := &object.Pod{Status: object.PodStatus{Phase: object.PodLost, Containers: []object.ContainerStatus{{Ready: true}}}}
	if got := Cell(object.KindPod, "READY", p, viewtest.Now); got != "0/1" {
		t.Errorf("got %s", got)
	}
}

func TestWarmUpIsShown(t *testing.T) {
	d := viewtest.Deployment("web:1", 2)
	d.Spec.Autoscale = &object.Autoscale{Max: 3, CPU: 70, WarmUp: object.Duration(30 * time.Second)}
	pods := []*object.Pod{{Status: object.PodStatus{Ready: true, ReadySince: viewtest.Now}}, {Status: object.PodStatus{Ready: true}}}
	var out strings.Builder
	if err := Autoscaling(&out, d, pods, viewtest.Now, display.Options{}); err != nil || !strings.Contains(out.String(), "1 pod became ready in the last 30s") {
		t.Errorf("%v\n%s", err, &out)
	}
}
