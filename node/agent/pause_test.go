package agent_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

// heldStore saves a volume when it is closed, and ignores cancellation like a share that hangs.
type heldStore chan struct{}

func (s heldStore) Do(context.Context, *object.PersistentVolume, *object.VolumeTask, func(object.Transfer)) (*object.BackupCopy, error) {
	<-s
	return &object.BackupCopy{ID: "saved"}, nil
}

// duringPause calls f while a pod, which the agent has adopted, is paused for at most 30 seconds.
func duringPause(t *testing.T, f func(w *world, pod object.Ref, finish func())) {
	inBubble(t, fake.Script{"init:1": {Exit: time.Second}}, func(w *world) {
		w.m.keepVolume(100 << 20)
		tpl, bind := member("default.db-0-data.1")
		tpl.Init = []object.Container{{Name: "init", Image: "init:1"}}
		tpl.Containers = append(tpl.Containers, object.Container{Name: "proxy", Image: "proxy:1", Sidecar: true})
		tpl.Reads = map[string]string{"secret/db": "1"}
		w.m.put("default/"+object.ContentName(object.Ref{Kind: object.KindSecret, Name: "db"}, "1"), map[string]string{"password": "a"})
		pod := w.m.create("db-0", tpl, bind)
		w.m.wait(w.t, pod, time.Minute, "ready", ready)
		store := make(heldStore)
		finish := sync.OnceFunc(func() { close(store) })
		defer finish()
		w.stop()
		w.backups = store
		w.start()
		time.Sleep(time.Minute)
		w.m.editVolume(func(s *object.PersistentVolumeSpec) {
			s.Task = &object.VolumeTask{ID: "1", Do: object.VolumeBackUp, Granted: true, Pause: true, Backup: &object.VolumeBackup{Limit: object.Duration(30 * time.Second)}}
		})
		time.Sleep(10 * time.Second)
		if s := w.m.status(pod); s.Ready || s.Reason != "paused" || len(w.running()) > 0 {
			w.t.Fatalf("the pod is not paused: %+v", s)
		}
		f(w, pod, finish)
	})
}

func TestPauseIsNoRestart(t *testing.T) {
	duringPause(t, func(w *world, pod object.Ref, finish func()) {
		finish()
		w.m.wait(w.t, pod, 5*time.Second, "ready", ready)
		for range 2 {
			time.Sleep(time.Minute)
			s := w.m.status(pod)
			if !s.Ready || s.Reason != "" || slices.ContainsFunc(s.Containers, func(c object.ContainerStatus) bool { return c.Restarts > 0 }) {
				t.Errorf("%+v", s)
			}
			w.stop()
			w.start()
		}
		if is, _ := w.m.volumeData(); is.Saved == nil {
			t.Errorf("%+v", is)
		}
	})
}

func TestPauseEndsWithoutMasters(t *testing.T) {
	duringPause(t, func(w *world, pod object.Ref, finish func()) {
		w.m.setAway(true)
		time.Sleep(25 * time.Second)
		if running := w.running(); len(running) != 2 {
			t.Errorf("after max_stop, these containers run: %+v", running)
		}
		finish()
		w.m.setAway(false)
		time.Sleep(time.Minute)
		if is, _ := w.m.volumeData(); is.Saved != nil || !strings.Contains(is.Trouble, "raise max_stop") || !w.m.status(pod).Ready {
			t.Errorf("%+v, %+v", is, w.m.status(pod))
		}
	})
}

func TestPauseEndsWithItsTask(t *testing.T) {
	duringPause(t, func(w *world, pod object.Ref, _ func()) {
		w.m.editVolume(func(s *object.PersistentVolumeSpec) { s.Task = nil })
		w.m.wait(w.t, pod, 5*time.Second, "ready", ready)
	})
}

func TestPauseSurvivesItsAgent(t *testing.T) {
	duringPause(t, func(w *world, pod object.Ref, finish func()) {
		w.kill()
		finish()
		w.stop()
		w.start()
		time.Sleep(time.Minute)
		if is, _ := w.m.volumeData(); is.Saved == nil || !w.m.status(pod).Ready || w.m.status(pod).Reason != "" {
			t.Errorf("%+v, %+v", is, w.m.status(pod))
		}
	})
}

func TestPauseHoldsBackNewPods(t *testing.T) {
	duringPause(t, func(w *world, pod object.Ref, finish func()) {
		w.m.remove(pod)
		tpl, bind := member("default.db-0-data.1")
		next := w.m.create("db-1", tpl, bind)
		time.Sleep(10 * time.Second)
		if running := w.running(); len(running) > 0 {
			t.Errorf("these containers run: %+v", running)
		}
		finish()
		w.m.wait(w.t, next, 5*time.Second, "ready", ready)
	})
}
