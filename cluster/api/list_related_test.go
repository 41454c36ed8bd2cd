package api_test

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

func TestListsOfWhatBelongsToAnObject(t *testing.T) {
	w := newWorld(t, "m1")
	ref := func(k object.Kind, name string) object.Ref {
		return object.Ref{Kind: k, Namespace: "default", Name: name}
	}
	meta := func(k object.Kind, name string, owner object.Ref) object.Meta {
		return object.Meta{Kind: k, Namespace: "default", Name: name, Owner: owner}
	}
	for name, node := range map[string]string{"web": "n1", "db": "n2"} {
		d := &object.Deployment{Meta: meta(object.KindDeployment, name, object.Ref{})}
		set := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, name+"-a", d.Ref())}
		pod := &object.Pod{Meta: meta(object.KindPod, name+"-a-0", set.Ref()), Spec: object.PodSpec{Node: node, Template: name}}
		w.write(d, set, pod, &object.Template{Meta: meta(object.KindTemplate, name, object.Ref{})})
		for _, o := range []object.Object{d, set, pod} {
			w.write(&object.Event{Meta: meta(object.KindEvent, o.Head().Name, object.Ref{}), Spec: object.EventSpec{About: o.Ref()}})
		}
	}
	web, n2 := ref(object.KindDeployment, "web"), object.Ref{Kind: object.KindNode, Name: "n2"}
	for _, x := range []struct {
		kind object.Kind
		of   object.Ref
		want string
	}{
		{object.KindReplicaSet, web, "web-a"},
		{object.KindPod, web, "web-a-0"},
		{object.KindTemplate, web, "web"},
		{object.KindEvent, web, "web web-a web-a-0"},
		{object.KindEvent, ref(object.KindPod, "db-a-0"), "db-a-0"},
		{object.KindPod, n2, "db-a-0"},
		{object.KindEvent, n2, "db-a-0"},
		{object.KindPod, ref(object.KindDeployment, "missing"), ""},
	} {
		page, err := w.admin().List(t.Context(), x.kind, client.ListOptions{Of: x.of, Rows: true})
		var names []string
		for _, o := range page.Items {
			names = append(names, o.Head().Name)
		}
		if got := strings.Join(names, " "); err != nil || got != x.want {
			t.Errorf("%s of %s: %q, %v; want %q", x.kind, x.of, got, err, x.want)
		}
	}
	if page, err := w.admin().List(t.Context(), object.KindPod, client.ListOptions{Namespace: "other", Of: web}); err != nil || len(page.Items) > 0 {
		t.Errorf("another namespace has %d of its pods, %v", len(page.Items), err)
	}
	_, err := w.admin().List(t.Context(), object.KindPod, client.ListOptions{Of: ref("nonsense", "web")})
	wantCode(t, err, object.CodeInvalid)

	w.write(grant("elsewhere", "kim", object.MayRead, "other"))
	for _, k := range []object.Kind{object.KindPod, object.KindTemplate, object.KindEvent} {
		if page, err := w.as("kim", "user").List(t.Context(), k, client.ListOptions{Of: n2}); err != nil || len(page.Items) > 0 {
			t.Errorf("a user of another namespace gets %d objects of kind %s, %v", len(page.Items), k, err)
		}
	}
}
