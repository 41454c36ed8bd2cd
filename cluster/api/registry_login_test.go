package api_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestRegistryLogins(t *testing.T) {
	w := newWorld(t, "m1")
	meta := func(kind object.Kind, name string) object.Meta {
		return object.Meta{Kind: kind, Namespace: "default", Name: name}
	}
	secret := &object.Secret{Meta: meta(object.KindSecret, "registry")}
	with := func(password string) map[string]object.Sensitive {
		sealed, err := w.keys.Seal(secret.Ref(), "password", password)
		if err != nil {
			t.Fatal(err)
		}
		return map[string]object.Sensitive{"password": sealed}
	}
	secret.Spec.Data = with("current")
	pinned := &object.Content{Meta: meta(object.KindContent, object.ContentName(secret.Ref(), "old")), Spec: object.ContentSpec{Of: secret.Ref(), Keys: with("expired")}}
	w.write(secret, pinned)
	mounted := []object.Volume{{Name: "v", Secret: "registry"}}
	for _, c := range []struct {
		node         string
		pod          object.PodTemplate
		login, older string // the password that this release gets as a login, and that an older one gets as the content
	}{
		{"pulls", object.PodTemplate{Credentials: "registry"}, "current", "current"},
		{"mounts", object.PodTemplate{Volumes: mounted}, "", "expired"},
		{"both", object.PodTemplate{Credentials: "registry", Volumes: mounted}, "current", "expired"},
	} {
		c.pod.Reads = map[string]string{"secret/registry": "old"}
		w.write(&object.Template{Meta: meta(object.KindTemplate, c.node), Spec: c.pod}, &object.Pod{Meta: meta(object.KindPod, c.node), Spec: object.PodSpec{Template: c.node, Node: c.node}})
		node := w.as(c.node, "node")
		if l, err := node.RegistryLogin(t.Context(), "default", "registry"); l.Password != c.login || c.login == "" && !object.IsCode(err, object.CodeForbidden) {
			t.Errorf("%s gets %+v: %v", c.node, l, err)
		}
		_, err := node.RegistryLogin(t.Context(), "other", "registry")
		wantCode(t, err, object.CodeForbidden)
		if _, body, _ := w.raw(w.identity(c.node, "node"), w.addrs[0], "GET", "/v1/contents/default/"+pinned.Name+"/reveal", nil); !contains(body, c.older) {
			t.Errorf("the older node %s gets %s", c.node, body)
		}
	}
}
