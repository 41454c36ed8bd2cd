package agent_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

const passwordReference = "${secret.db.data.password}"

// echoing records whole commands. All but "alive" fail and print their arguments.
type echoing struct{ hooked }

func (e *echoing) Exec(_ context.Context, _ string, argv []string, _ time.Duration) (container.ExecResult, error) {
	e.note(strings.Join(argv, " "))
	if argv[0] == "alive" {
		return container.ExecResult{}, nil
	}
	return container.ExecResult{ExitCode: 1, Stderr: []byte(strings.Join(argv[1:], " "))}, nil
}

// withPassword restarts the agent with an echoing runtime, and returns a template that reads a secret.
func withPassword(w *world) (*echoing, object.PodTemplate) {
	e := &echoing{hooked{Runtime: w.r}}
	w.stop()
	w.runtime = e
	w.start()
	w.m.put("default/secret.db.bbb", map[string]string{"password": "hunter2${self.name}"})
	pod := one("web:1")
	pod.Reads = map[string]string{"secret/db": "bbb"}
	return e, pod
}

func everySecond(command ...string) *object.Probe {
	return &object.Probe{Exec: &object.ExecProbe{Command: command}, Period: object.Duration(time.Second), Timeout: object.Duration(time.Second), Success: 1, Failure: 1}
}

func TestSecretsInCommands(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		e, pod := withPassword(w)
		c := &pod.Containers[0]
		c.Command, c.Args = []string{"/web", passwordReference}, []string{"${self.name}:" + passwordReference, passwordReference}
		c.BeforeStop, c.Readiness = []string{"drain", passwordReference}, everySecond("ping", passwordReference)
		c.Placeholders, c.SecretArguments = []string{"args[0]"}, []string{"args[0]", "before_stop[1]", "command[1]", "readiness.exec.command[1]"}
		ref := w.m.create("p", pod)
		s := w.m.wait(t, ref, time.Minute, "probed", func(s object.PodStatus) bool {
			return strings.Contains(fmt.Sprint(s), "ping: exit code 1: (sensitive value)")
		})
		spec, _ := w.r.Spec(s.Containers[0].ID)
		if got := strings.Join(slices.Concat(spec.Command, spec.Args), " "); got != "/web hunter2${self.name} p:hunter2${self.name} "+passwordReference {
			t.Error(got)
		}
		w.m.stop(ref)
		w.m.wait(t, ref, time.Minute, "stopped", func(s object.PodStatus) bool { return s.Phase == object.PodStopped })
		if got := e.noted(); !strings.Contains(got, "ping hunter2${self.name}") || !strings.Contains(got, "drain hunter2${self.name}") {
			t.Error(got)
		}
		past := w.m.past(ref)
		w.m.mu.Lock()
		defer w.m.mu.Unlock()
		if got := fmt.Sprint(past, w.m.events); strings.Contains(got, "hunter2") || !strings.Contains(got, "drain: exit code 1: (sensitive value)") {
			t.Error(got)
		}
	})
}

func TestCommandsThatCannotStartShowNoSecret(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		_, pod := withPassword(w)
		w.m.put("default/secret.db.bbb", map[string]string{"password": "/missing"})
		for i, test := range []struct{ program, want string }{
			{passwordReference, "cannot be started"},
			{"${secret.db.data.other}", `command[0] refers to key "other" of secret "db", which does not exist`},
		} {
			pod.Containers = []object.Container{{Name: "web", Image: "web:1", Command: []string{test.program}, SecretArguments: []string{"command[0]"}}}
			s := w.m.wait(t, w.m.create(fmt.Sprint("p", i), pod), time.Minute, test.want, func(s object.PodStatus) bool { return strings.Contains(s.Message, test.want) })
			if strings.Contains(fmt.Sprint(s), "/missing") {
				t.Errorf("%+v", s)
			}
		}
	})
}

// An agent does not store secrets, so after its restart it needs the masters to run such a probe.
func TestAProbeWaitsForItsSecret(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		e, pod := withPassword(w)
		pod.Containers[0].Liveness, pod.Containers[0].SecretArguments = everySecond("alive", passwordReference), []string{"liveness.exec.command[1]"}
		ref := w.m.create("p", pod)
		w.started(t, ref)
		time.Sleep(time.Minute)
		w.stop()
		w.m.setAway(true)
		before := e.noted()
		w.start()
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := e.noted(); got != before {
			t.Errorf("without the masters: %s", strings.TrimPrefix(got, before))
		}
		w.m.setAway(false)
		time.Sleep(time.Minute)
		synctest.Wait()
		if s := w.m.status(ref); !s.Ready || s.Containers[0].Restarts != 0 || !strings.HasPrefix(e.noted(), before+", alive hunter2") {
			t.Errorf("%+v after %s", s, strings.TrimPrefix(e.noted(), before))
		}
	})
}
