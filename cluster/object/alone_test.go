package object

import (
	"strings"
	"testing"
)

func TestStopsFirst(t *testing.T) {
	pod := func(v Volume, m Mount) PodTemplate {
		v.Name, m.Volume = "v", "v"
		return PodTemplate{Containers: []Container{{Name: "a", Mounts: []Mount{m}}}, Volumes: []Volume{v}}
	}
	data := pod(Volume{HostPath: "/srv/pg"}, Mount{Path: "/data"})
	for _, test := range []struct {
		what   string
		pod    PodTemplate
		many   int
		update Update
		dir    string
		stops  bool
	}{
		{"a database", data, 1, Update{Strategy: "rolling"}, "/srv/pg", true},
		{"recreate", PodTemplate{}, 3, Update{Strategy: "recreate"}, "", true},
		{"several pods", data, 2, Update{Strategy: "rolling"}, "", false},
		{"a canary", data, 1, Update{Strategy: "canary"}, "/srv/pg", true},
		{"blue-green", data, 1, Update{Strategy: "blue_green"}, "", false},
		{"meant to be shared", pod(Volume{HostPath: "/srv/pg", Shared: true}, Mount{Path: "/data"}), 1, Update{}, "", false},
		{"read only", pod(Volume{HostPath: "/srv/pg"}, Mount{Path: "/data", ReadOnly: true}), 1, Update{}, "", false},
		{"not mounted", PodTemplate{Volumes: []Volume{{Name: "v", HostPath: "/srv/pg"}}}, 1, Update{}, "", false},
		{"one file of it", pod(Volume{HostPath: "/srv/pg"}, Mount{Path: "/data", File: "a"}), 1, Update{}, "/srv/pg", true},
		{"a socket", pod(Volume{HostPath: "/var/run/docker.sock"}, Mount{Path: "/d"}), 1, Update{}, "", false},
		{"devices", pod(Volume{HostPath: "/dev/../dev/dri"}, Mount{Path: "/d"}), 1, Update{}, "", false},
		{"a file", pod(Volume{HostPath: "/srv/app.yaml"}, Mount{Path: "/d"}), 1, Update{}, "", false},
		{"like devices", pod(Volume{HostPath: "/devel"}, Mount{Path: "/d"}), 1, Update{}, "/devel", true},
		{"an empty directory", pod(Volume{EmptyDir: &EmptyDir{}}, Mount{Path: "/d"}), 1, Update{}, "", false},
	} {
		d := &Deployment{Spec: DeploymentSpec{Replicas: test.many, Pod: test.pod, Update: test.update}}
		if dir, stops := StopsFirst(d); dir != test.dir || stops != test.stops {
			t.Errorf("%s: %q, %v", test.what, dir, stops)
		}
	}
}

func TestSameDirectory(t *testing.T) {
	for _, test := range []struct{ dirs, others, want string }{
		{"/srv/pg", "/srv/pg", "/srv/pg"},
		{"/srv", "/srv/pg", "/srv"},
		{"/srv/pg/data", "/srv/pg", "/srv/pg/data"},
		{"/srv/pg", "/srv/pg2", ""},
		{"/var/lib/a /srv/b", "/srv/b", "/srv/b"},
		{"", "/srv", ""},
	} {
		if got := SameDirectory(strings.Fields(test.dirs), strings.Fields(test.others)); got != test.want {
			t.Errorf("%+v: %q", test, got)
		}
	}
}
