package dumps

import (
	"net/netip"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Address is the IP address of a pod's copy. It is on the loopback device, but differs from that of localhost.
var Address = netip.AddrFrom4([4]byte{127, 0, 0, 2})

// CopyOf returns the pod in which a dump is loaded into one of its volumes. The copy has the container named loader,
// those that write the volume, and the init containers that prepare their mounts. Empty directories take the place of
// all other data that the pod could change.
func CopyOf(p *object.Pod, volume, loader string) *object.Pod {
	t := *p.Spec.Pod
	t.HostNetwork, t.HostPID, t.Identity = false, false, false
	t.Containers = slices.DeleteFunc(slices.Clone(t.Containers), func(c object.Container) bool {
		return c.Name != loader && !writes(c, volume)
	})
	mounted := []string{volume}
	for _, c := range t.Containers {
		for _, m := range c.Mounts {
			mounted = append(mounted, m.Volume)
		}
	}
	t.Init = slices.DeleteFunc(slices.Clone(t.Init), func(c object.Container) bool {
		return !slices.ContainsFunc(mounted, func(name string) bool { return writes(c, name) })
	})

	all := slices.Concat(t.Init, t.Containers)
	t.Volumes = slices.Clone(t.Volumes)
	for i, v := range t.Volumes {
		persistent := slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool { return m.Name == v.Name })
		changesHost := v.HostPath != "" && slices.ContainsFunc(all, func(c object.Container) bool { return writes(c, v.Name) })
		if v.Name != volume && (persistent || changesHost) {
			t.Volumes[i] = object.Volume{Name: v.Name, EmptyDir: &object.EmptyDir{}, Owner: v.Owner, Mode: v.Mode}
		}
	}
	return &object.Pod{Meta: p.Meta, Spec: object.PodSpec{Pod: &t, Ordinal: p.Spec.Ordinal, Volumes: []object.PodVolume{{Name: volume}}}}
}

// writes reports whether a container writes a volume, by the rule that chooses the default container for a dump.
func writes(c object.Container, volume string) bool {
	var byDefault object.VolumeBackupSpec
	return byDefault.ContainerIn(&object.PodTemplate{Containers: []object.Container{c}}, volume) != nil
}
