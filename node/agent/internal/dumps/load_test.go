package dumps_test

import (
	"context"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/dumps"
	"github.com/berthdev/berth/node/runtime/container"
)

// database is a runtime with one container, whose temporary server listens on localhost until a time.
type database struct {
	dumps.Runtime
	initialized time.Time
	stopped     bool
}

func (d *database) StartContainer(context.Context, container.Spec) (container.Started, error) {
	return container.Started{ID: "db"}, nil
}

func (d *database) List(context.Context) ([]container.Status, error) {
	return []container.Status{{ID: "db", State: container.Running}}, nil
}

func (d *database) Stop(context.Context, string, string, time.Duration) error {
	d.stopped = true
	return nil
}

func (d *database) Run(_ context.Context, _ string, c container.Command) (int, error) {
	if time.Now().Before(d.initialized) {
		io.WriteString(c.Stderr, "no login with hunter2")
		return 1, nil
	}
	return 0, nil
}

func (d *database) listeners() ([]netip.AddrPort, error) {
	if time.Now().Before(d.initialized) {
		return []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:5432")}, nil
	}
	return []netip.AddrPort{netip.MustParseAddrPort("[::]:5432")}, nil
}

func TestLoadWaitsForTheFinalServer(t *testing.T) {
	port := []object.ContainerPort{{Port: 5432}}
	for _, tc := range []struct {
		ports   []object.ContainerPort
		takes   time.Duration
		failure string
	}{
		{port, 5 * time.Minute, ""},
		{port, time.Hour, "listens on none of its ports"},
		{nil, 20 * time.Second, ""},
		{nil, time.Hour, "exit code 1: no login with ***"},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := &database{initialized: time.Now().Add(tc.takes)}
			commands := dumps.Commands{Runtime: d, Declared: &object.VolumeBackupSpec{Load: []string{"psql"}}, Mask: strings.NewReplacer("hunter2", "***").Replace}
			template := &object.PodTemplate{Containers: []object.Container{{Name: "db", Ports: tc.ports}}}
			err := commands.Load(t.Context(), dumps.Pod{Template: template, Loader: "db", Listeners: d.listeners}, strings.NewReader(""))
			if tc.failure == "" && (err != nil || !d.stopped) {
				t.Errorf("%+v: %v, stopped: %t", tc, err, d.stopped)
			}
			if tc.failure != "" && (err == nil || !strings.Contains(err.Error(), tc.failure)) {
				t.Errorf("%+v: %v", tc, err)
			}
		})
	}
}

func TestLoadMustReadTheDump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &database{}
		commands := dumps.Commands{Runtime: d, Declared: &object.VolumeBackupSpec{Load: []string{"true"}}}
		template := &object.PodTemplate{Containers: []object.Container{{Name: "db"}}}
		err := commands.Load(t.Context(), dumps.Pod{Template: template, Loader: "db", Listeners: d.listeners}, strings.NewReader("rows"))
		if err == nil || !strings.Contains(err.Error(), "without reading the whole dump") {
			t.Errorf("got %v", err)
		}
	})
}

func TestCopyCanChangeNothingOfItsPod(t *testing.T) {
	p := &object.Pod{Spec: object.PodSpec{
		Volumes: []object.PodVolume{{Name: "data", Source: object.VolumeSource{Rejoin: true}}, {Name: "uploads"}},
		Pod: &object.PodTemplate{
			HostNetwork: true, HostPID: true, Identity: true,
			Volumes: []object.Volume{{Name: "data"}, {Name: "uploads"}, {Name: "logs", HostPath: "/logs"}, {Name: "zones", HostPath: "/zones"}},
			Init:    []object.Container{{Name: "await-peers"}, {Name: "chown", Mounts: []object.Mount{{Volume: "data"}}}},
			Containers: []object.Container{
				{Name: "proxy"},
				{Name: "db", Mounts: []object.Mount{{Volume: "data"}, {Volume: "uploads"}, {Volume: "logs"}, {Volume: "zones", ReadOnly: true}}},
				{Name: "tools"},
			},
		},
	}}
	before := object.Digest(p)
	copied := dumps.CopyOf(p, "data", "tools").Spec
	var names []string
	for _, c := range slices.Concat(copied.Pod.Init, copied.Pod.Containers) {
		names = append(names, c.Name)
	}
	for _, v := range copied.Pod.Volumes {
		if v.EmptyDir != nil {
			names = append(names, "empty "+v.Name)
		}
	}
	if got := strings.Join(names, ", "); got != "chown, db, tools, empty uploads, empty logs" {
		t.Errorf("the copy has %s", got)
	}
	if copied.Pod.HostNetwork || copied.Pod.HostPID || copied.Pod.Identity || copied.Volumes[0].Source.Rejoin {
		t.Errorf("the copy is not on its own: %+v", copied)
	}
	if object.Digest(p) != before {
		t.Error("the pod was changed")
	}
}
