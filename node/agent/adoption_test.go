package agent_test

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/runtime/container"
)

// slowLog delays its callers as a busy machine would: each message takes a second of virtual time.
type slowLog struct{ slog.Handler }

func (l slowLog) WithAttrs([]slog.Attr) slog.Handler { return l }

func (slowLog) Enabled(context.Context, slog.Level) bool {
	<-time.After(time.Second)
	return false
}

// slowGuard needs a minute for the packet rules of a pod. A new agent applies them once when it starts, and again
// when it adopts the pod.
type slowGuard struct{}

func (slowGuard) Guard(string, *object.Pod, netip.Addr, bool) error {
	<-time.After(time.Minute)
	return nil
}

func (slowGuard) Release(string) error  { return nil }
func (slowGuard) Retain([]string) error { return nil }

// restartSlowly restarts the agent as on a busy machine, and checks that no report takes the pod out of its services.
func restartSlowly(w *world, ref object.Ref, meanwhile func()) {
	w.t.Helper()
	w.stop()
	earlier := len(w.m.past(ref))
	w.guard, w.log = slowGuard{}, slog.New(slowLog{slog.DiscardHandler})
	meanwhile()

	w.start()
	<-time.After(5 * time.Minute)

	reports := w.m.past(ref)[earlier:]
	if len(reports) == 0 {
		w.t.Fatal("the restarted agent has not reported the pod")
	}
	for _, s := range reports {
		if !s.Ready {
			w.t.Errorf("the pod was reported as %s and not ready", s.Phase)
		}
	}
}

func TestAdoptedPodStaysReadyOnABusyMachine(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		template := one("web:1")
		template.Init = []object.Container{{Name: "check", Image: "check:1"}}
		template.Containers = append(template.Containers, object.Container{Name: "proxy", Image: "proxy:1"})
		ref := w.m.create("web-0", template)
		checking := w.m.wait(w.t, ref, time.Minute, "checking", func(s object.PodStatus) bool {
			return len(s.Containers) > 0 && s.Containers[0].State == "running"
		})
		w.r.Kill(checking.Containers[0].ID, 0, false)
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		restartSlowly(w, ref, func() {})
	})
}

func TestAdoptedPodStaysReadyAfterAnEarlyPrimaryProbe(t *testing.T) {
	withPrimary(t, func(w *world, _ *databaseRuntime, ref object.Ref) {
		restartSlowly(w, ref, func() {})
	})
}

func TestAdoptedPodStaysReadyAfterAnEarlyMeasurement(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		template := one("web:1")
		template.Volumes = []object.Volume{{Name: "data", EmptyDir: &object.EmptyDir{}}}
		ref := w.m.create("web-0", template)
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		pods, err := w.vol.Pods()
		if err != nil || len(pods) != 1 {
			w.t.Fatal(pods, err)
		}
		dirs, _ := w.vol.Paths(pods[0], template.Volumes)
		restartSlowly(w, ref, func() {
			if err := os.WriteFile(filepath.Join(dirs["data"], "upload"), make([]byte, 8<<20), 0o600); err != nil {
				w.t.Fatal(err)
			}
		})
		if s := w.m.status(ref); s.Written < 8<<20 {
			w.t.Errorf("the masters know of %s that the pod has written", s.Written)
		}
	})
}

func TestAdoptedPodStaysReadyWhileAContainerRests(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		template := one("web:1")
		template.Containers = append(template.Containers, object.Container{Name: "poll", Image: "poll:1"})
		template.MaxRestartDelay = object.Duration(10 * time.Second)
		ref := w.m.create("web-0", template)
		poll := w.m.wait(w.t, ref, time.Minute, "ready", ready).Containers[1]
		<-time.After(time.Minute) // the length of a successful run
		restartSlowly(w, ref, func() { w.r.Kill(poll.ID, 0, false) })
		if s := w.m.status(ref); s.Containers[1].Restarts != 1 {
			w.t.Errorf("the container has not run again: %+v", s.Containers[1])
		}
	})
}

// An agent starts from its checkpoint, which must keep the pod's last status until there is a new one.
func TestAdoptedPodStaysReadyAfterACrashDuringItsAdoption(t *testing.T) {
	withPrimary(t, func(w *world, _ *databaseRuntime, ref object.Ref) {
		restartSlowly(w, ref, func() {
			w.start()
			<-time.After(90 * time.Second) // half of the adoption
			path := filepath.Join(w.dir, "agent", "checkpoint.json")
			atCrash, err := os.ReadFile(path)
			if err != nil {
				w.t.Fatal(err)
			}
			w.stop()
			if err := os.WriteFile(path, atCrash, 0o600); err != nil {
				w.t.Fatal(err)
			}
		})
	})
}

func TestAStopIsReportedBeforeAnAdoption(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		ref := w.m.create("web-0", one("web:1"))
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		w.stop()
		w.m.stop(ref)
		w.start()
		w.m.wait(w.t, ref, time.Minute, "stopped", phase(object.PodStopped))
	})
}

// stubbornRuntime fails to remove pods until it is repaired.
type stubbornRuntime struct {
	*fake.Runtime
	repaired atomic.Bool
}

func (r *stubbornRuntime) RemovePod(ctx context.Context, p container.Pod) error {
	if !r.repaired.Load() {
		return errors.New("the device is busy")
	}
	return r.Runtime.RemovePod(ctx, p)
}

func TestAPodThatCannotBeAdoptedLeavesItsServicesAndStartsAgain(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		ref := w.m.create("web-0", one("web:1"))
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		w.stop()
		if err := w.net.Purge(); err != nil { // the pod loses its address
			w.t.Fatal(err)
		}
		runtime := &stubbornRuntime{Runtime: w.r}
		w.runtime = runtime
		w.start()
		w.m.wait(w.t, ref, time.Minute, "out of its services", func(s object.PodStatus) bool {
			return !s.Ready && strings.Contains(s.Message, "the device is busy")
		})
		runtime.repaired.Store(true)
		w.m.wait(w.t, ref, time.Minute, "ready again", ready)
	})
}
