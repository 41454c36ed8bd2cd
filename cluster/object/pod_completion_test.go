package object_test

import (
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
)

func TestWhichPodsMayComplete(t *testing.T) {
	for _, c := range []struct {
		workload   object.Workload
		kind       object.Kind
		restart    string
		containers []string
		want       []string
	}{
		{&object.StatefulSet{}, object.KindStatefulSet, "never", []string{"a"}, nil},
		{&object.DaemonSet{}, object.KindDaemonSet, "never", []string{"a"}, []string{"Superfluous attribute"}},
		{&object.Deployment{}, object.KindDeployment, "always", []string{"a"}, []string{"Pod cannot complete"}},
		{&object.Deployment{}, object.KindDeployment, "on_failure", []string{"a", "b"}, []string{"Too many containers"}},
	} {
		*c.workload.Head() = object.Meta{Kind: c.kind, Namespace: "default", Name: "task"}
		schema.SetDefaults(c.workload.SpecPtr())
		pod := c.workload.Template()
		pod.Restart, pod.MayComplete = c.restart, true
		for _, name := range c.containers {
			x := object.Container{Name: name, Image: "task:1"}
			schema.SetDefaults(&x)
			pod.Containers = append(pod.Containers, x)
		}
		var got []string
		for _, d := range object.Validate(c.workload) {
			got = append(got, d.Summary)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s with restart = %q: got %q, want %q", c.kind, c.restart, got, c.want)
		}
	}
}
