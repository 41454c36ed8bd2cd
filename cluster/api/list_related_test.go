package api_test

import (
	"reflect"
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

// One request must return exactly what its sender gets from separate ones, whatever rights it has.
func TestRelatedEqualsSeparateReads(t *testing.T) {
	w := newWorld(t, "m1")
	meta := func(k object.Kind, name string) object.Meta {
		return object.Meta{Kind: k, Namespace: "default", Name: name}
	}
	set, node := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, "web")}, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}}
	pod := &object.Pod{Meta: meta(object.KindPod, "web-0"), Spec: object.PodSpec{Node: "n1", Template: "web"}}
	pod.Owner = set.Ref()
	secret, token := &object.Secret{Meta: meta(object.KindSecret, "key")}, &object.Token{Meta: object.Meta{Kind: object.KindToken, Name: "join"}}
	services := grant("services", "services", object.MayRead, "default")
	services.Spec.Kinds = append(services.Spec.Kinds, "service")
	w.write(set, node, pod, secret, token, &object.Template{Meta: meta(object.KindTemplate, "web")},
		&object.Event{Meta: meta(object.KindEvent, "web-0"), Spec: object.EventSpec{About: pod.Ref()}},
		grant("inside", "inside", object.MayRead, "default"), grant("outside", "outside", object.MayRead, "other"), services)
	kinds := []object.Kind{object.KindPod, object.KindTemplate, object.KindEvent}
	separately := func(cl *client.Client, of object.Ref) ([]object.Any, error) {
		o, err := cl.Get(t.Context(), of)
		if err != nil {
			return nil, err
		}
		all := []object.Any{{Object: o}}
		for _, k := range kinds {
			page, err := cl.List(t.Context(), k, client.ListOptions{Namespace: of.Namespace, Of: of, Rows: true})
			if err != nil {
				return nil, err
			}
			all = append(all, page.Items...)
		}
		return all, nil
	}
	for who, cl := range map[string]*client.Client{
		"admin": w.admin(), "planner": w.as("ci", "planner"), "inside": w.as("inside", "user"), "outside": w.as("outside", "user"), "services": w.as("services", "user"),
	} {
		for _, of := range []object.Ref{set.Ref(), node.Ref(), pod.Ref(), secret.Ref(), token.Ref(), {Kind: object.KindJob, Namespace: "default", Name: "missing"}} {
			want, refusal := separately(cl, of)
			if got, err := cl.Related(t.Context(), of, kinds...); (err == nil) != (refusal == nil) || !reflect.DeepEqual(got.Items, want) {
				t.Errorf("%s reads %s: got %v and the error %v, want %v and %v", who, of, got.Items, err, want, refusal)
			}
		}
	}
	if page, err := w.admin().Related(t.Context(), set.Ref(), kinds...); err != nil || len(page.Items) != 4 {
		t.Errorf("got %v and the error %v, want the set, its pod, the template and the event", page.Items, err)
	}
	_, err := w.as("n1", "node").Related(t.Context(), node.Ref(), kinds...)
	wantCode(t, err, object.CodeForbidden)
	_, err = w.admin().Related(t.Context(), object.Ref{Kind: set.Kind, Name: set.Name}, kinds...)
	wantCode(t, err, object.CodeInvalid)
	for _, bad := range [][]object.Kind{{object.KindSecret}, {object.KindPod, object.KindPod}} {
		_, err = w.admin().Related(t.Context(), set.Ref(), bad...)
		wantCode(t, err, object.CodeInvalid)
	}
}
