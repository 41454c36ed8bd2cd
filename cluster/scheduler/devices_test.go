package scheduler

import (
	"strconv"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func withGPU(n *object.Node) *object.Node {
	n.Status.Attributes = map[string]string{object.FormatAttribute: strconv.Itoa(object.Format)}
	n.Status.Devices = object.NodeDevices{Counted: []string{"vendor.example/gpu=0"}}
	return n
}

var needsGPU = object.Container{Name: "c", Resources: object.Resources{Devices: &object.DeviceCounts{"gpu": 1}}}

func TestDevicesAreCounted(t *testing.T) {
	without := withGPU(testNode("n1", "a", 8000, gib(64)))
	without.Status.Devices = object.NodeDevices{Paths: []string{"/dev/dri/card0"}}
	w := newWorld(t, without, withGPU(testNode("n2", "a", 8000, gib(8))),
		template("gpu", object.PodTemplate{Containers: []object.Container{needsGPU}}), testPod("gpu", "gpu-0", nil, 100, 0), testPod("gpu", "gpu-1", nil, 100, 0),
		template("dri", object.PodTemplate{Containers: []object.Container{{Name: "c", Devices: []string{"/dev/dri/:/dev/x"}}}}), testPod("dri", "dri-0", nil, 100, 0), testPod("dri", "dri-1", nil, 100, 0))
	r := New().Place(w.v(), t0, 0)
	if got := places(r); got != "dri-0>n1 dri-1>n1 gpu-0>n2" && got != "gpu-0>n2 dri-0>n1 dri-1>n1" {
		t.Errorf("placed %s", got)
	}
	if want := "0 of 2 nodes fit: 1 devices gpu (asks 1, 0 free at most), 1 without the device gpu"; len(r.Unplaced) != 1 || r.Unplaced[0].Reason != want {
		t.Errorf("%+v", r.Unplaced)
	}
}

// The pod of a member with local data has ended, and its replacement does not exist yet.
func TestMemberKeepsItsDevice(t *testing.T) {
	for replicas, want := range []string{"waiting>n1", ""} {
		c := needsGPU
		c.Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
		set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"},
			Spec: object.StatefulSetSpec{Replicas: replicas, Pod: object.PodTemplate{Containers: []object.Container{c}, Volumes: []object.Volume{{Name: "data", Size: 1}}}}}
		data := volume("db-0-data", "", 1)
		data.Spec.Of, data.Spec.As, data.Spec.Node, data.Spec.Writer = set.Ref(), "data", "n1", object.VolumeWriter{Pod: "db-0", Created: 1}
		w := newWorld(t, withGPU(disk("n1", nil, nil)), set, data, writerOf("waiting"), template("t", object.PodTemplate{Containers: []object.Container{needsGPU}}))
		if got := places(New().Place(w.v(), t0, 0)); got != want {
			t.Errorf("with %d members, the round placed %q, want %q", replicas, got, want)
		}
	}
}

func TestProcessFieldsNeedFormat3(t *testing.T) {
	in := func(c object.Container) object.PodTemplate {
		return object.PodTemplate{Containers: []object.Container{c}}
	}
	for what, pod := range map[string]object.PodTemplate{
		"groups": {Groups: []int{1}}, "hostname": {Hostname: "h"}, "share_pid": {SharePID: true}, "sysctls": {Sysctls: map[string]string{"kernel.sem": "1"}},
		"containers.reap":                           in(object.Container{Reap: true}),
		"containers.before_stop":                    in(object.Container{BeforeStop: []string{"x"}}),
		"containers.devices":                        in(object.Container{Devices: []string{"/srv/x"}}),
		"containers.node_address":                   in(object.Container{NodeAddress: true}),
		"containers.readiness.grpc":                 in(object.Container{Readiness: &object.Probe{GRPC: &object.GRPCProbe{}}}),
		"containers.resources.devices":              in(needsGPU),
		"containers.resources.limits.open_files":    in(object.Container{Resources: object.Resources{Limits: object.Limits{OpenFiles: 100}}}),
		"containers.resources.limits.locked_memory": in(object.Container{Resources: object.Resources{Limits: object.Limits{LockedMemory: 1}}}),
	} {
		n := withGPU(testNode("n1", "a", 8000, gib(64)))
		n.Status.Attributes[object.FormatAttribute] = "2"
		r := New().Place(newWorld(t, n, template("new", pod), testPod("new", "new-0", nil, 100, 0)).v(), t0, 0)
		if want := "0 of 1 nodes fit: 1 older release, which does not know " + what + " (n1)"; len(r.Unplaced) != 1 || r.Unplaced[0].Reason != want {
			t.Errorf("%s: %+v", what, r.Unplaced)
		}
	}
}
