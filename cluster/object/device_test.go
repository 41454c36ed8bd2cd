package object

import (
	"fmt"
	"testing"
)

func TestDeviceShortage(t *testing.T) {
	const a, b = "a.example/gpu", "b.example/gpu"
	has := NodeDevices{Counted: []string{a + "=0", a + "=1", b + "=0", "a.example/nic=0"}}
	for _, test := range []struct {
		used, asks DeviceCounts
		want       string
	}{
		{nil, DeviceCounts{"gpu": 3, "nic": 1}, " 0"},
		{nil, DeviceCounts{"gpu": 4, "nic": 2}, "gpu 3"},
		{nil, DeviceCounts{a: 2, b: 1}, " 0"},
		{nil, DeviceCounts{b: 2}, b + " 1"},
		{nil, DeviceCounts{"tpu": 1}, "tpu 0"},
		{DeviceCounts{"gpu": 2, a: 0}, DeviceCounts{"gpu": 1}, " 0"},
		{DeviceCounts{"gpu": 1}, DeviceCounts{a: 1}, " 0"},
		{DeviceCounts{"gpu": 1}, DeviceCounts{b: 1}, b + " 0"}, // the other pod may have that one
		{DeviceCounts{b: 1}, DeviceCounts{"gpu": 1}, "gpu 0"},  // the node may set up this pod first
		{DeviceCounts{"nic": 5}, DeviceCounts{"gpu": 1}, " 0"},
	} {
		if key, free := has.Shortage(test.used, test.asks); fmt.Sprint(key, " ", free) != test.want {
			t.Errorf("%v besides %v: %q with %d free, want %q", test.asks, test.used, key, free, test.want)
		}
	}
}

func TestNodeHasDevice(t *testing.T) {
	has := NodeDevices{Paths: []string{"/dev/dri/card0"}, Counted: []string{"a.example/gpu=0"}, Aliases: []string{"a.example/gpu=GPU-1"}}
	for device, want := range map[string]bool{
		"/dev/dri": true, "/dev/dri/card0": true, "/dev/dr": false, "/dev/dri/card1": false, "/dev/ttyUSB0": false,
		"/dev/tty1": true, "/srv/device": true, // the node checks these
		"a.example/gpu=0": true, "a.example/gpu=GPU-1": true, "a.example/gpu=all": true, "a.example/gpu=1": false, "b.example/gpu=all": false,
	} {
		if has.Has(device) != want {
			t.Errorf("%s: want %v", device, want)
		}
	}
}

func TestInitContainersUseTheSameDevices(t *testing.T) {
	asks := func(c DeviceCounts) Container { return Container{Resources: Resources{Devices: &c}} }
	pod := PodTemplate{
		Init:       []Container{asks(DeviceCounts{"gpu": 2, "nic": 1})},
		Containers: []Container{asks(DeviceCounts{"gpu": 2}), asks(DeviceCounts{"gpu": 1, "tpu": 0}), {}},
	}
	if got := fmt.Sprint(pod.DeviceCounts()); got != "map[gpu:3 nic:1]" {
		t.Error(got)
	}
}

func TestOnlyUnsafeSysctlsReachTheHost(t *testing.T) {
	for name, want := range map[string]int{"net.ipv4.tcp_syncookies": 0, "net.core.somaxconn": 1} {
		if got := Reaches(&Template{Spec: PodTemplate{Sysctls: map[string]string{"kernel.shm_rmid_forced": "1", name: "1"}}}); len(got) != want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
