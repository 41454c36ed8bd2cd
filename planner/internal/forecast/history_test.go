package forecast

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestWithoutTag(t *testing.T) {
	for image, want := range map[string]string{"web": "web", "web:1": "web", "host:5000/web": "host:5000/web", "host:5000/web:1": "host:5000/web", "web@sha256:00": "web", "a/b:1@sha256:00": "a/b"} {
		if got := state.ImageName(image); got != want {
			t.Errorf("%s: %s", image, got)
		}
	}
}

// An init container has taken the time from its start to that of the next container.
func TestHistoryOfInitContainers(t *testing.T) {
	c := newCluster(t, 1)
	c.deploy("shop", deployment("web", "web:1", 1, func(d *object.Deployment) {
		d.Spec.Pod.Init = []object.Container{{Name: "check", Image: "web:1"}, {Name: "fill", Image: "web:1"}}
	}))
	x := object.Changeset{Author: "node"}
	for pod := range state.All[*object.Pod](c.store.Snapshot(), object.KindPod) {
		n := pod.Clone().(*object.Pod)
		n.Status.Started = pod.Status.ReadySince.Add(-time.Millisecond)
		n.Status.Containers = []object.ContainerStatus{
			{Name: "check", State: "exited", Started: n.Status.Started.Add(-17 * time.Second)},
			{Name: "fill", State: "exited", Started: n.Status.Started.Add(-10 * time.Second)},
		}
		x.UpdateStatus(pod, n)
	}
	c.write(x)
	past := newHistory(c.store.Snapshot())
	for name, want := range map[string]time.Duration{"check": 7 * time.Second, "fill": 10 * time.Second} {
		if d, ok := past.initTime(new(object.Pod), &object.Container{Name: name, Image: "web:2"}); !ok || d != want {
			t.Errorf("%s takes %s (%v), want %s", name, d, ok, want)
		}
	}
}

// A pod that has started again became ready long after its first start, which says nothing about its image.
func TestHistoryIgnoresPodsThatStartedAgain(t *testing.T) {
	for name, x := range map[string]struct {
		status object.ContainerStatus
		want   time.Duration
	}{
		"started once":        {want: 40 * time.Second},
		"restarted":           {status: object.ContainerStatus{Restarts: 1}},
		"paused for a backup": {status: object.ContainerStatus{Pauses: 1}},
	} {
		c := newCluster(t, 1)
		c.deploy("shop", deployment("web", "web:1", 1))
		report := object.Changeset{Author: "node"}
		for pod := range state.All[*object.Pod](c.store.Snapshot(), object.KindPod) {
			next := pod.Clone().(*object.Pod)
			next.Status.Started = pod.Status.ReadySince.Add(-40 * time.Second)
			next.Status.Containers = []object.ContainerStatus{x.status}
			report.UpdateStatus(pod, next)
		}
		c.write(report)
		if took, _ := newHistory(c.store.Snapshot()).readyTime(new(object.Pod), "web:1"); took != x.want {
			t.Errorf("%s: the image takes %s, want %s", name, took, x.want)
		}
	}
}
