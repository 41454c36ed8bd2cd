package agent_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

// private is a template whose image wants the credentials of a secret's version.
func private(image, digest string) object.PodTemplate {
	t := one(image)
	t.Credentials = "registry"
	t.Reads = map[string]string{"secret/registry": digest}
	return t
}

// TestRegistryCredentials pulls a private image with the keys of the secret that
// the template names, as the masters reveal it.
func TestRegistryCredentials(t *testing.T) {
	const image = "registry.example/web:1"
	inBubble(t, fake.Script{image: {Password: "hunter2"}}, func(w *world) {
		w.m.put("default/secret.registry.good", map[string]string{"username": "alice", "password": "hunter2"})
		w.m.put("default/secret.registry.host", map[string]string{"username": "alice", "password": "hunter2", "registry": "registry.example"})
		w.m.put("default/secret.registry.foreign", map[string]string{"username": "alice", "password": "hunter2", "registry": "other.example"})
		w.m.put("default/secret.registry.wrong", map[string]string{"username": "alice", "password": "guess"})
		w.m.put("default/secret.registry.half", map[string]string{"username": "alice"})
		for _, c := range []struct{ name, digest, reason, says string }{
			{"wrong", "wrong", object.ReasonImagePull, "the registry refuses access"},
			{"foreign", "foreign", object.ReasonImagePull, "the registry refuses access"},
			{"half", "half", object.ReasonConfig, "keys username and password"},
			{"good", "good", "", ""},
			{"host", "host", "", ""},
		} {
			w.r.RemoveImage(image)
			ref := w.m.create(c.name, private(image, c.digest))
			if c.reason == "" {
				w.m.wait(t, ref, time.Minute, "ready", ready)
			} else if s := w.m.wait(t, ref, time.Second, c.reason, reason(c.reason)); !strings.Contains(s.Message, c.says) {
				t.Errorf("%s: message %q", c.name, s.Message)
			}
			w.m.remove(ref)
			synctest.Wait()
		}
	})
}

// TestPullBacksOff: an image that cannot be had now is asked for again, more and
// more slowly, and the pod comes up by itself when it can.
func TestPullBacksOff(t *testing.T) {
	const image = "registry.example/web:1"
	inBubble(t, fake.Script{image: {Password: "hunter2"}}, func(w *world) {
		w.m.put("default/secret.registry.wrong", map[string]string{"username": "alice", "password": "guess"})
		ref := w.m.create("p", private(image, "wrong"))
		w.m.wait(t, ref, time.Second, "image_pull", reason(object.ReasonImagePull))
		if why, failing := (&object.Pod{Status: w.m.status(ref)}).Failing(); failing {
			t.Errorf("%s makes a rollout give up at once", why)
		}
		w.r.Behave(image, fake.Behavior{})
		if s := w.m.wait(t, ref, 10*time.Minute, "ready", ready); s.Reason != "" {
			t.Errorf("reason %q stays", s.Reason)
		}
	})
}

// RegistryLogin returns what the test has put under the secret's own name.
func (m *masters) RegistryLogin(ctx context.Context, namespace, secret string) (object.RegistryLogin, error) {
	content, err := m.Reveal(ctx, namespace, secret)
	return object.LoginOf(content.Data), err
}

func TestEachPullUsesTheCurrentLogin(t *testing.T) {
	const image = "registry.example/web:1"
	inBubble(t, fake.Script{image: {Password: "two"}}, func(w *world) {
		w.m.put("default/registry", map[string]string{"username": "ci", "password": "one"})
		ref := w.m.create("p", private(image, "gone"))
		w.m.wait(t, ref, time.Second, "refused", reason(object.ReasonImagePull))
		time.Sleep(time.Hour)
		w.m.put("default/registry", map[string]string{"username": "ci", "password": "two"})
		w.m.wait(t, ref, 31*time.Second, "ready", ready)

		// The restart of a container needs no login, and so no masters.
		w.stop()
		w.m.setAway(true)
		w.start()
		synctest.Wait()
		w.r.Kill(w.running()[0].ID, 1, false)
		time.Sleep(time.Minute)
		if len(w.running()) != 1 {
			t.Error("the container was not restarted")
		}
	})
}

func TestLoginsOfSeveralRegistries(t *testing.T) {
	inBubble(t, fake.Script{"a.example/web:1": {Password: "a"}, "b.example/log:1": {Password: "b"}}, func(w *world) {
		w.m.put("default/a", map[string]string{"username": "ci", "password": "a"})
		w.m.put("default/b", map[string]string{"username": "ci", "password": "b", "registry": "b.example"})
		pod := one("a.example/web:1")
		pod.Containers = append(pod.Containers, object.Container{Name: "log", Image: "b.example/log:1"})
		pod.RegistrySecrets = []string{"a", "b"}
		ref := w.m.create("p", pod)
		if s := w.m.wait(t, ref, time.Second, "refused", reason(object.ReasonImagePull)); !strings.Contains(s.Message, "The secret a was not used") {
			t.Error(s.Message)
		}
		w.m.put("default/a", map[string]string{"username": "ci", "password": "a", "registry": "a.example"})
		w.m.wait(t, ref, time.Minute, "ready", ready)
	})
}
