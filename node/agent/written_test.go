package agent_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

// The masters hear how much a pod has written, and of clear changes alone.
func TestWrittenIsReported(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		p := one("web")
		p.Volumes = []object.Volume{{Name: "data", EmptyDir: &object.EmptyDir{}}}
		ref := w.m.create("a", p)
		w.m.wait(t, ref, time.Minute, "ready", ready)
		pods, err := w.vol.Pods()
		if err != nil || len(pods) != 1 {
			w.t.Fatal(pods, err)
		}
		dir, _ := w.vol.Paths(pods[0], p.Volumes)
		write := func(name string, size int) {
			if err := os.WriteFile(filepath.Join(dir["data"], name), make([]byte, size), 0o600); err != nil {
				w.t.Fatal(err)
			}
		}
		write("a", 8<<20)
		first := w.m.wait(t, ref, time.Minute, "what it has written", func(s object.PodStatus) bool { return s.Written >= 8<<20 }).Written
		write("b", 1<<20)
		time.Sleep(time.Minute)
		if s := w.m.status(ref); s.Written != first {
			w.t.Errorf("%s after %s is told though it is hardly more", s.Written, first)
		}
		w.stop()
		w.start()
		write("c", 8<<20)
		w.m.wait(t, ref, time.Minute, "more", func(s object.PodStatus) bool { return s.Written >= 17<<20 })
	})
}

// Why a pod has failed stays known, also to an agent that starts later.
func TestWrittenKeepsTheReason(t *testing.T) {
	inBubble(t, fake.Script{"bad": {Crash: time.Second, ExitCode: 3}}, func(w *world) {
		p := withRestart("bad", "never")
		p.Volumes = []object.Volume{{Name: "data", EmptyDir: &object.EmptyDir{}}}
		ref := w.m.create("a", p)
		before := w.m.wait(t, ref, time.Minute, "failed", phase(object.PodFailed))
		w.stop()
		w.start()
		time.Sleep(time.Minute)
		if s := w.m.status(ref); s.Reason == "" || s.Reason != before.Reason || s.Message != before.Message {
			w.t.Errorf("before %+v\nafter %+v", before, s)
		}
	})
}
