package agent_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/storage"
	"github.com/berthdev/berth/node/volume"
)

// probed reports which containers are probed; every probe succeeds.
type probed chan string

func (p probed) Watch(ctx context.Context, key, _ string, _ object.Probe, _ func(context.Context, []string) error, verdict func(bool, string)) {
	verdict(true, "")
	select {
	case p <- key:
	case <-ctx.Done():
	}
	<-ctx.Done()
}

// shown passes on the views that the agent applies.
type shown chan *object.NetworkView

func (s shown) Apply(ctx context.Context, v *object.NetworkView) error {
	select {
	case s <- v:
	case <-ctx.Done():
	}
	return nil
}
func (shown) Ensure(context.Context) ([]string, error) { return nil, nil }
func (shown) Purge() error                             { return nil }

// TestReleasedCheckpoint starts an agent on what one of each release has left: without masters
// it goes on with the pods and the network that they wanted, and disturbs no container.
func TestReleasedCheckpoint(t *testing.T) {
	t.Run("format 1", func(t *testing.T) { resumeReleased(t, "5b5c857", 6, 4, 1) })
	t.Run("format 2", func(t *testing.T) { resumeReleased(t, "e9513fc4", 9, 5, 1) })
	t.Run("format 3", func(t *testing.T) { resumeReleased(t, "764d9572", 10, 5, 1) })
	t.Run("format 4", func(t *testing.T) { resumeReleased(t, "2c9ac99f", 12, 5, 2) })
	t.Run("format 5", func(t *testing.T) { resumeReleased(t, "ef38018e", 12, 5, 3) })
	t.Run("format 6", func(t *testing.T) { resumeReleased(t, "154a64ea", 13, 6, 6) })
}

func resumeReleased(t *testing.T, commit string, pods, services, ingresses int) {
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", "../../cmd/internal/e2e/released/testdata/"+commit+".tgz", "-C", dir, "./node").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dir = filepath.Join(dir, "node")
	var stored struct{ Pods []*object.Pod }
	b, err := os.ReadFile(filepath.Join(dir, "agent", "checkpoint.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, &stored); err != nil || len(stored.Pods) != pods {
		t.Fatalf("%d pods, %v", len(stored.Pods), err)
	}
	volumes, err := volume.Open(filepath.Join(dir, "volumes"))
	if err != nil {
		t.Fatal(err)
	}
	data, err := storage.Open(filepath.Join(dir, "agent", "data"), filepath.Join(dir, "mounts"))
	if err != nil {
		t.Fatal(err)
	}
	stored.Pods = slices.DeleteFunc(stored.Pods, (*object.Pod).Terminal) // a job's pod must not start again

	// Their containers run.
	m, runtime, network := newMasters(), fake.NewRuntime(nil), &addresses{pods: map[string]netip.Addr{}}
	for _, p := range stored.Pods {
		unseen := *p // what the agent reports of it makes it ready again
		unseen.Status = object.PodStatus{}
		m.pods[p.Ref()] = &unseen
		if _, err := network.Attach(fmt.Sprintf("%s.%s.%d", p.Namespace, p.Name, p.Created), ""); err != nil {
			t.Fatal(err)
		}
		for _, c := range p.Spec.Pod.Containers {
			if _, err := runtime.PullImage(t.Context(), c.Image, nil, container.PullMissing); err != nil {
				t.Fatal(err)
			}
			if _, err := runtime.StartContainer(t.Context(), container.Spec{Pod: container.Pod{Namespace: p.Namespace, Name: p.Name, Created: p.Created}, Name: c.Name, Image: c.Image}); err != nil {
				t.Fatal(err)
			}
		}
	}
	starts := runtime.Starts()

	m.setAway(true)
	probes, views := make(probed), make(shown)
	runtime.Attach()
	a, err := agent.New(agent.Config{Node: "n1", Dir: filepath.Join(dir, "agent"), Masters: m, Runtime: runtime, Sandboxes: fake.Sandboxes{Runtime: runtime},
		Network: network, Volumes: volumes, Storage: data, Prober: probes, Tools: []agent.NamedTool{{Name: "shown", NetworkTool: views}}, Resolvers: []string{"192.0.2.53"}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	after := time.After(soon)
	for seen, network := 0, false; seen < 2 || !network; { // readiness and liveness of the one pod that has probes
		select {
		case <-probes:
			seen++
		case v := <-views:
			network = len(v.Services) == services && len(v.Nodes) == 2 && len(v.Ingresses) == ingresses && len(v.Policies) == 2 && v.Network != nil
			if !network {
				t.Fatalf("the stored view of the network is %+v", v)
			}
		case <-after:
			t.Fatal("without masters the agent does not go on with what it stored")
		}
	}

	m.setAway(false)
	go func() { // the masters know no network here
		for {
			select {
			case <-views:
			case <-ctx.Done():
				return
			}
		}
	}()
	for _, p := range stored.Pods {
		m.wait(t, p.Ref(), soon, "ready", func(s object.PodStatus) bool { return s.Ready && s.Phase == object.PodRunning })
	}
	if n := runtime.Starts() - starts; n != 0 {
		t.Errorf("%d containers were started again", n)
	}
}
