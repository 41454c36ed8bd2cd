package agent_test

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

func mayComplete(image, policy string) object.PodTemplate {
	t := withRestart(image, policy)
	t.MayComplete = true
	return t
}

func completed(s object.PodStatus) bool {
	return s.Outcome == object.PodOutcomeCompleted && s.Phase == object.PodRunning && s.Ready && s.Address == "" && s.Reason == ""
}

func TestOnlyServersReturnAfterAnInterruption(t *testing.T) {
	script := fake.Script{"server": {Stop: time.Second}, "task": {Exit: time.Second}, "bad": {Crash: time.Second}}
	for name, c := range map[string]struct {
		interrupt func(*world)
		starts    int
	}{
		"agent restart": {(*world).stop, 0},
		"shutdown":      {(*world).halt, 1},
		"power failure": {(*world).cutPower, 1},
		"shutdown without an agent": {func(w *world) {
			w.stop()
			w.r.Kill(w.running()[0].ID, 0, false)
			w.cutPower()
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, script, func(w *world) {
				server, bad := w.m.create("server", mayComplete("server", "never")), w.m.create("bad", mayComplete("bad", "never"))
				task := w.m.create("task", mayComplete("task", "on_failure"))
				successor := w.m.create("successor", mayComplete("task", "never"), func(p *object.Pod) { p.Spec.Completed = true })
				time.Sleep(time.Minute)
				c.interrupt(w)
				w.m.edit(task, func(p *object.Pod) {
					p.Status.Phase, p.Status.Ready, p.Status.Reason = object.PodLost, false, object.ReasonNodeLost
				})
				w.start()
				time.Sleep(time.Minute)
				w.m.wait(t, task, time.Minute, "completed", completed)
				w.m.wait(t, successor, time.Minute, "completed", completed)
				w.m.wait(t, server, time.Minute, "serving", func(s object.PodStatus) bool { return s.Ready && s.Outcome == "" })
				w.m.wait(t, bad, time.Minute, "failed", func(s object.PodStatus) bool { return !s.Ready && s.Outcome == object.PodOutcomeFailed })
				if got, want := w.r.Starts(), 3+c.starts; got != want {
					t.Errorf("%d containers were started, want %d", got, want)
				}
				w.m.stop(task)
				w.m.wait(t, task, time.Minute, "stopped", phase(object.PodStopped))
			})
		})
	}
}

func TestMaxRestartDelayLimitsTheBackoff(t *testing.T) {
	inBubble(t, fake.Script{"task": {Crash: time.Second, CrashTimes: 10, Exit: time.Second}}, func(w *world) {
		task := mayComplete("task", "on_failure")
		task.MaxRestartDelay = object.Duration(3 * time.Second)
		if s := w.m.wait(t, w.m.create("task", task), time.Minute, "completed", completed); s.Containers[0].Restarts != 10 {
			t.Errorf("want 10 restarts: %+v", s)
		}
	})
}

func TestPodStaysReadyBetweenSuccessfulRuns(t *testing.T) {
	inBubble(t, fake.Script{"short": {Exit: 2 * time.Second}, "long": {Exit: 6 * time.Second}, "bad": {Crash: 2 * time.Second}}, func(w *world) {
		for image, want := range map[string]bool{"short": true, "long": true, "bad": false} {
			poll := withRestart(image, "always")
			poll.MaxRestartDelay = object.Duration(10 * time.Second)
			s := w.m.wait(t, w.m.create(image, poll), 2*time.Minute, "restarted", func(s object.PodStatus) bool {
				return len(s.Containers) > 0 && s.Containers[0].Restarts >= 5
			})
			if got := s.Ready && s.Reason == "" && time.Since(s.ReadySince) >= object.MinRunTime.D(); got != want {
				t.Errorf("%s: available is %v: %+v", image, got, s)
			}
		}
		w.halt() // ends the containers, whose timers would outlive the test
	})
}
