package object

import "testing"

// Two pods of a daemon set are on one node only if they claim nothing of it that only one can
// have.
func TestDaemonSetUpdates(t *testing.T) {
	port := ContainerPort{Name: "http", Port: 80, Protocol: "tcp"}
	hostPort := port
	hostPort.HostPort = 8080
	written := Volume{Name: "data", HostPath: "/data"}
	for name, c := range map[string]struct {
		surge, unavailable int
		change             func(*PodTemplate)
		want               string
	}{
		"in place":                   {0, 1, func(t *PodTemplate) { t.HostNetwork = true }, ""},
		"beside":                     {1, 0, func(*PodTemplate) {}, ""},
		"no way":                     {0, 0, func(*PodTemplate) {}, "Update cannot make progress"},
		"beside, a port of the node": {1, 0, func(t *PodTemplate) { t.Containers[0].Ports[0] = hostPort }, "Two pods cannot share a port"},
		"beside, the node's network": {1, 0, func(t *PodTemplate) { t.HostNetwork = true }, "Two pods cannot share a port"},
		"beside, a directory": {1, 0, func(t *PodTemplate) {
			t.Volumes, t.Containers[0].Mounts = []Volume{written}, []Mount{{Volume: "data", Path: "/data"}}
		}, "Two pods would write one directory"},
		"beside, a directory to read": {1, 0, func(t *PodTemplate) {
			t.Volumes, t.Containers[0].Mounts = []Volume{written}, []Mount{{Volume: "data", Path: "/data", ReadOnly: true}}
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := &DaemonSet{Meta: Meta{Kind: KindDaemonSet, Namespace: "default", Name: "logs"}}
			d.Spec.Pod.Containers = []Container{{Name: "logs", Image: "logs:1", Ports: []ContainerPort{port}}}
			SetDefaults(&d.Spec)
			SetDefaults(&d.Spec.Pod.Containers[0])
			d.Spec.Update.Surge, d.Spec.Update.Unavailable = Amount{N: c.surge}, Amount{N: c.unavailable}
			c.change(&d.Spec.Pod)
			got := ""
			for _, x := range Validate(d) {
				got += x.Summary
			}
			if got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
