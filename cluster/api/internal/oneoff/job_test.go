package oneoff

import (
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestJobTakesOnlyWhatCanBeShared(t *testing.T) {
	mounts := func(volumes ...string) (out []object.Mount) {
		for _, name := range volumes {
			out = append(out, object.Mount{Volume: name, Path: "/" + name})
		}
		return out
	}
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"}}
	set.Spec.Pod = object.PodTemplate{
		Images: map[string]string{"db:1": "sha256:abc"},
		Volumes: []object.Volume{
			{Name: "own", Size: 1 << 30}, {Name: "host", HostPath: "/srv/db/"},
			{Name: "shared", HostPath: "/srv/files", Shared: true}, {Name: "scratch", EmptyDir: &object.EmptyDir{}},
		},
		Init: []object.Container{{Name: "render", Mounts: mounts("scratch")}, {Name: "migrate"}},
		Containers: []object.Container{
			{Name: "db", Image: "db:1", Mounts: mounts("own", "host", "shared"), Liveness: &object.Probe{}, Ports: []object.ContainerPort{{Port: 80, HostPort: 80}}},
			{Name: "proxy", Sidecar: true, Primary: &object.PrimaryProbe{}}, {Name: "archiver", Sidecar: true, Mounts: mounts("own")}, {Name: "worker"},
		},
	}
	before := object.Digest(set.Spec.Pod)
	job := Job(state.New().Snapshot(), set, object.OneOff{Container: "db", Program: "psql"})

	pod := job.Spec.Pod
	var kept []string
	for _, x := range pod.Volumes {
		kept = append(kept, x.Name)
	}
	for _, c := range slices.Concat(pod.Init, pod.Containers) {
		kept = append(kept, c.Name)
	}
	if !slices.Equal(kept, []string{"shared", "scratch", "render", "db", "proxy"}) || len(job.Spec.OneOff.LeftOut) != 5 {
		t.Fatalf("it keeps %q and reports %q", kept, job.Spec.OneOff.LeftOut)
	}
	if c := pod.Containers[0]; !slices.Equal(c.Mounts, mounts("shared")) || c.Liveness != nil || pod.HasHostPorts() {
		t.Errorf("the container is %+v", c)
	}
	if pod.PrimaryProbe() != nil {
		t.Error("the pod has kept the primary probe of a sidecar")
	}
	if pod.Images["db:1"] != "sha256:abc" || object.Needs(&pod).Format < 5 {
		t.Errorf("the pod needs the pinned image, and a node that waits for the command: %+v", pod)
	}
	if object.Digest(set.Spec.Pod) != before {
		t.Error("the workload was changed")
	}
}
