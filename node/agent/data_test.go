package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/fake"
)

// member returns a template with a persistent volume, and what the binding of a pod of it says.
func member(id string) (object.PodTemplate, func(*object.Pod)) {
	t := one("db:1")
	t.Volumes = []object.Volume{{Name: "data", Size: 1 << 30}}
	t.Containers[0].Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
	return t, func(p *object.Pod) {
		p.Owner = object.Ref{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"}
		p.Spec.Volumes = []object.PodVolume{{Name: "data", Volume: "db-0-data", Source: object.VolumeSource{ID: id}}}
	}
}

func (w *world) source(ref object.Ref) (dir string, own bool) {
	w.t.Helper()
	for _, c := range w.running() {
		if spec, ok := w.r.Spec(c.ID); ok && c.Pod.Name == ref.Name {
			return spec.Mounts[0].Source, spec.Mounts[0].Own
		}
	}
	w.t.Fatalf("%s does not run", ref)
	return "", false
}

// The data of a volume outlives its pods, and restarts of the agent.
func TestPersistentVolume(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		tpl, bind := member("default.db-0-data.1")
		first := w.m.create("db-0", tpl, bind)
		w.m.wait(t, first, time.Minute, "ready", ready)
		dir, own := w.source(first)
		if dir != filepath.Join(w.dir, "data", "default.db-0-data.1") || !own {
			t.Errorf("mounted %s, own %v", dir, own)
		}
		if err := os.WriteFile(filepath.Join(dir, "rows"), []byte("1"), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second) // the checkpoint is written
		w.stop()
		w.start()
		time.Sleep(time.Minute)
		if n := w.r.Starts(); n != 1 || !w.m.status(first).Ready {
			t.Errorf("%d starts after a restart of the agent: %+v", n, w.m.status(first))
		}
		w.m.stop(first)
		w.m.wait(t, first, time.Minute, "stopped", phase(object.PodStopped))
		w.m.remove(first)
		next := w.m.create("db-0", tpl, bind)
		w.m.wait(t, next, time.Minute, "ready", ready)
		if again, _ := w.source(next); again != dir {
			t.Errorf("the next pod has %s", again)
		}
		if b, err := os.ReadFile(filepath.Join(dir, "rows")); err != nil || string(b) != "1" {
			t.Errorf("%q, %v", b, err)
		}
	})
}

// hangs is storage whose server is away.
type hangs struct{ agent.Storage }

func (hangs) Attach(ctx context.Context, _ string, _ *object.PodVolume) (string, error) {
	<-ctx.Done()
	return "", ctx.Err()
}

// A pod whose network storage does not answer says so, keeps no other pod from its start, and can
// be deleted.
func TestStorageThatIsAway(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.stop()
		whole := w.data
		w.data = hangs{whole}
		w.start()
		tpl, bind := member("default.db-0-data.1")
		var stuck []object.Ref
		for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
			stuck = append(stuck, w.m.create(name, tpl, bind, func(p *object.Pod) { p.Spec.Volumes[0].Source.ID = "default." + name + ".1" }))
		}
		synctest.Wait()
		w.m.wait(t, w.m.create("web", one("web:1")), time.Second, "ready", ready)
		for _, ref := range stuck {
			w.m.stop(ref)
			w.m.wait(t, ref, time.Minute, "stopped", phase(object.PodStopped))
		}
		w.data = whole
	})
}

func TestPodWithoutItsData(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		tpl, bind := member("default.db-0-data.1")
		ref := w.m.create("db-0", tpl, bind, func(p *object.Pod) { p.Spec.Volumes[0].InUse = true })
		s := w.m.wait(t, ref, time.Minute, "in trouble", reason("volume_unavailable"))
		if !strings.Contains(s.Message, "is missing") || len(w.running()) > 0 {
			t.Errorf("%+v", s)
		}
		if err := os.MkdirAll(filepath.Join(w.dir, "data", "default.db-0-data.1"), 0o700); err != nil {
			t.Fatal(err)
		}
		w.m.wait(t, ref, time.Minute, "refusing an empty directory", func(s object.PodStatus) bool { return strings.Contains(s.Message, "is empty") })
		if err := os.WriteFile(filepath.Join(w.dir, "data", "default.db-0-data.1", "rows"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if s := w.m.wait(t, ref, time.Minute, "ready", ready); s.Reason != "" {
			t.Errorf("%+v", s)
		}
	})
}

// startWriter starts the first pod of a volume, writes a file, and lets the node measure it.
func (w *world) startWriter(restart string) (pod object.Ref, file string) {
	tpl, bind := member("default.db-0-data.1")
	tpl.Restart = restart
	pod = w.m.create("db-0", tpl, bind)
	w.m.wait(w.t, pod, time.Minute, "ready", ready)
	dir, _ := w.source(pod)
	file = filepath.Join(dir, "rows")
	if err := os.WriteFile(file, []byte("1"), 0o600); err != nil {
		w.t.Fatal(err)
	}
	w.m.keepVolume(100 << 20)
	w.m.mu.Lock()
	used := w.m.storage[dataRef].Clone().(*object.PersistentVolume)
	used.Status.InUse = time.Now()
	w.m.store(used)
	w.m.mu.Unlock()
	time.Sleep(time.Minute)
	return pod, file
}

func TestFirstPodWaitsForDataThatHasGoneMissing(t *testing.T) {
	for name, lose := range map[string]func(w *world, file string){
		"emptied before a restart of the container": func(w *world, file string) {
			os.Remove(file)
			w.r.Kill(w.running()[0].ID, 1, false)
		},
		"unmounted after a reboot": func(w *world, _ string) {
			w.stop()
			w.killAll()
			os.RemoveAll(filepath.Join(w.dir, "data"))
			w.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, fake.Script{}, func(w *world) {
				pod, file := w.startWriter("always")
				lose(w, file)
				w.m.wait(w.t, pod, time.Minute, "waiting", reason(object.ReasonVolume))
				if n := w.r.Starts(); n != 1 {
					t.Errorf("the container has started %d times", n)
				}
			})
		})
	}
}

func TestPodMayEmptyItsVolumeAtItsEnd(t *testing.T) {
	for name, end := range map[string]func(w *world, pod object.Ref, file string){
		"it succeeds": func(w *world, pod object.Ref, file string) {
			os.Remove(file)
			w.r.Kill(w.running()[0].ID, 0, false)
			w.m.wait(w.t, pod, time.Minute, "succeeded", phase(object.PodSucceeded))
		},
		"it is stopped": func(w *world, pod object.Ref, file string) {
			w.m.remove(pod)
			synctest.Wait()
			os.Remove(file)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, fake.Script{"db:1": {Stop: time.Second}}, func(w *world) {
				pod, file := w.startWriter("never")
				end(w, pod, file)
				tpl, bind := member("default.db-0-data.1")
				w.m.wait(w.t, w.m.create("next", tpl, bind), time.Minute, "ready", ready)
			})
		})
	}
}

func TestLeftoverWithoutDataIsReported(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.m.keepVolume(100 << 20)
		w.m.editVolume(func(s *object.PersistentVolumeSpec) { s.Leftover, s.Destroyed = true, time.Now() })
		time.Sleep(time.Minute)
		if data, _ := w.m.volumeData(); !strings.Contains(data.Trouble, "its data is missing") {
			t.Errorf("the node reports %+v", data)
		}
	})
}
