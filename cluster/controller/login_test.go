package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestLoginIsNoVersion(t *testing.T) {
	login := func(password string) *object.Secret {
		return &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "registry", Stack: "shop"},
			Spec: object.SecretSpec{Data: map[string]object.Sensitive{"username": {Digest: "u"}, "password": {Digest: password}}, Reload: "restart"}}
	}
	for _, o := range []object.Workload{web("ok:1", 2), db("ok:1", 2), daemon("ok:1")} {
		t.Run(string(o.Ref().Kind), func(t *testing.T) {
			w := newWorld(t, 2)
			pods := func() (created []uint64) {
				w.passTime(time.Minute)
				for p := range w.view().List(object.KindPod) {
					created = append(created, p.Head().Created)
				}
				return created
			}
			o.Template().Credentials = "registry"
			w.waitForPhase(w.commit(one(login("1")), one(o)), object.RevisionHealthy)
			before := pods()

			// Format 3 stores the same version, but no LoginVersion.
			stored, _ := w.view().Get(o.Ref())
			older := stored.Clone().(object.Workload)
			r, _ := older.Rollout()
			released := older.Template().Unsized()
			released.Reads = map[string]string{"secret/registry": object.ContentDigest(login("1"))}
			if want := versionDigest(released, time.Time{}); !strings.Contains(r.Status.Set, want[:4]) {
				t.Errorf("the version is %s, and %s in format 3", r.Status.Set, want)
			}
			r.Status.LoginVersion = ""
			var c object.Changeset
			c.UpdateStatus(stored, older)
			w.apply(c)

			for _, password := range []string{"2", "3"} {
				w.put(login(password))
				if after := pods(); len(before) != 2 || !slices.Equal(before, after) {
					t.Fatalf("password %s has replaced the pods %v by %v", password, before, after)
				}
			}

			// A container that reads the secret still restarts.
			edit(w, o.Ref(), func(x object.Workload) { x.Template().Volumes = []object.Volume{{Name: "login", Secret: "registry"}} })
			before = pods()
			if w.put(login("4")); slices.Equal(before, pods()) {
				t.Error("pods that mount the secret were not replaced")
			}
		})
	}
}
