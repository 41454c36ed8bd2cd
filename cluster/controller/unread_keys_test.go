package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func appSecret(password, token string) *object.Secret {
	return &object.Secret{
		Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "app", Stack: "shop"},
		Spec: object.SecretSpec{Data: map[string]object.Sensitive{"password": {Digest: password}, "token": {Digest: token}}, Reload: object.ReloadRestart},
	}
}

func mountingKey(o object.Workload, key string) object.Workload {
	t := o.Template()
	t.Volumes = append(t.Volumes, object.Volume{Name: "app", Secret: "app"})
	t.Containers[0].Mounts = append(t.Containers[0].Mounts, object.Mount{Volume: "app", Path: "/key", File: key})
	return o
}

func (w *world) podsAtRest() []*object.Pod {
	w.passTime(5 * time.Minute)
	return slices.Collect(state.All[*object.Pod](w.view(), object.KindPod))
}

// valueFor returns the value of the secret app that the node of a pod is given.
func (w *world) valueFor(p *object.Pod, key string) string {
	pin := p.Versions(w.view().Template(p))["secret/app"]
	c, ok := state.Find[*object.Content](w.view(), ref(object.KindContent, "secret.app."+pin))
	if !ok {
		w.t.Fatalf("%s reads the missing content %s", p.Name, pin)
	}
	return c.Spec.Keys[key].Digest
}

func TestUnreadKeyKeepsPods(t *testing.T) {
	for _, o := range []object.Workload{web("ok:1", 2), db("ok:1", 2), daemon("ok:1")} {
		t.Run(string(o.Ref().Kind), func(t *testing.T) {
			w := newWorld(t, 2)
			w.waitForPhase(w.commit(one(appSecret("a", "0")), one(mountingKey(o, "password"))), object.RevisionHealthy)
			for _, token := range []string{"1", "2", "0", "3"} {
				before := w.podsAtRest()
				w.put(appSecret("a", token))
				if len(before) != 2 || !slices.Equal(before, w.podsAtRest()) {
					t.Fatalf("token %s has changed pods:\n%s", token, w.dump())
				}
				for c := range state.All[*object.Content](w.view(), object.KindContent) {
					if kept, ok := c.Spec.Keys["token"]; ok && kept.Digest != token {
						t.Errorf("%s keeps the rotated token %s", c.Name, kept.Digest)
					}
				}

				// In the end, no pod is left that was created with the first content.
				oldest := slices.MinFunc(before, func(a, b *object.Pod) int { return int(a.Created) - int(b.Created) })
				edit(w, oldest.Ref(), func(p *object.Pod) { p.Spec.Stop = true })
				added := slices.DeleteFunc(w.podsAtRest(), func(p *object.Pod) bool { return slices.Contains(before, p) })
				if len(added) != 1 || w.valueFor(added[0], "password") != "a" || w.valueFor(added[0], "token") != token {
					t.Fatalf("want one new pod with token %s:\n%s", token, w.dump())
				}
			}
			w.put(appSecret("b", "3"))
			for _, p := range w.podsAtRest() {
				if got := w.valueFor(p, "password"); got != "b" {
					t.Errorf("%s has the password %q", p.Name, got)
				}
			}
		})
	}
}

func TestUnreadKeySendsNoSignal(t *testing.T) {
	signaled := func(password, token string) *object.Secret {
		s := appSecret(password, token)
		s.Spec.Reload = object.ReloadSignal
		return s
	}
	w := started(t, signaled("a", "0"), mountingKey(web("ok:1", 1), "password"))
	before := w.podsAtRest()[0]
	w.put(signaled("a", "1"))
	if p := w.podsAtRest()[0]; p != before {
		t.Errorf("the pod was given %v", p.Spec.Reads)
	}
	w.put(signaled("b", "1"))
	if p := w.podsAtRest()[0]; p.Created != before.Created || w.valueFor(p, "password") != "b" {
		t.Errorf("the pod was not reloaded:\n%s", w.dump())
	}
}
