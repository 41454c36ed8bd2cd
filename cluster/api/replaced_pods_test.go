package api_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

func TestWhoReadsTheLogsOfReplacedPods(t *testing.T) {
	w := newWorld(t, "m1")
	namespace := func() object.Object {
		return &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "preview"}}
	}
	w.write(namespace(), &object.Revision{
		Meta: object.Meta{Kind: object.KindRevision, Name: "shop-1", Stack: "shop"},
		Spec: object.RevisionSpec{Author: "author"},
	})
	for user, kinds := range map[string][]string{"author": nil, "other": nil, "deployments": {"deployment"}, "jobs": {"job"}} {
		g := grant(user, user, object.MayRead, "preview")
		g.Spec.Kinds = kinds
		w.write(g)
	}
	web := object.Ref{Kind: object.KindDeployment, Namespace: "preview", Name: "web"}
	pod := object.ReplacedPod{
		Node: "n1", ID: "1", Namespace: "preview", Name: "web-abc-0", Created: w.shared.store.Snapshot().Index(), Stack: "shop",
		Owner: object.Ref{Kind: object.KindReplicaSet, Namespace: "preview", Name: "web-abc"}, Containers: []string{"app"},
	}
	w.write(readyNode("older", w.agent("older", http.NotFound)), readyNode("n1", w.agent("n1", func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/replaced-pods/preview/1/logs" && r.FormValue("container") == "app" {
			_, _ = io.WriteString(rw, " traceback\n")
		} else {
			_ = json.NewEncoder(rw).Encode(object.ReplacedPods{Items: []object.ReplacedPod{pod}})
		}
	})))

	expectReaders := func(when, readers string) {
		t.Helper()
		for _, user := range []string{"author", "other", "deployments", "jobs", "stranger"} {
			c := w.as(user, "user")
			list, _ := c.ReplacedPods(t.Context(), web, client.LogOptions{})
			var text []byte
			if log, err := c.ReplacedLogs(t.Context(), &pod, client.LogOptions{Tail: -1}); err == nil {
				text, _ = io.ReadAll(log)
				log.Close()
			}
			want := strings.Contains(readers, user)
			if (len(list.Items) == 1) != want || (string(text) == "traceback\n") != want {
				t.Errorf("%s, %s finds %d pods and reads %q", when, user, len(list.Items), text)
			}
		}
	}
	expectReaders("in the same namespace", "author other deployments")
	stored, _ := w.shared.store.Snapshot().Get(namespace().Ref())
	deletion := object.Changeset{Author: "test"}
	deletion.Delete(stored)
	w.propose(deletion)
	expectReaders("without the namespace", "author")
	w.write(namespace())
	expectReaders("in a new namespace", "author")

	for name, want := range map[string]int{"web": 1, "web-abc": 0} {
		web.Name = name
		list, err := w.as("root", "admin").ReplacedPods(t.Context(), web, client.LogOptions{})
		if err != nil || len(list.Items) != want || !strings.Contains(list.Unavailable["older"], "older release") {
			t.Errorf("for %s, an administrator gets %+v, %v", name, list, err)
		}
	}
}
