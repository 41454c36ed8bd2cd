package api_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestSaveImage(t *testing.T) {
	w := newWorld(t, "m1")
	served := map[string]string{}
	record := func(name, layerOnDisk string) *object.ImageRecord {
		imported := &object.ImageImport{Tags: []string{"berth.invalid/" + name + ":src-1"}, Nodes: []string{"n1"}}
		for _, text := range []string{name, "layer of " + name} {
			imported.Blobs = append(imported.Blobs, object.ImageBlob{Digest: fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))), Size: object.Bytes(len(text))})
		}
		served[imported.Blobs[0].Digest], served[imported.Blobs[1].Digest] = name, layerOnDisk
		return object.NewImageRecord(object.ImageRecordSpec{Namespace: "shop", Digest: imported.Blobs[0].Digest, Import: imported}, time.Now())
	}
	web, cut := record("web", "layer of web"), record("cut", "layer")
	node := readyNode("n1", w.agent("n1", func(rw http.ResponseWriter, r *http.Request) { io.WriteString(rw, served[path.Base(r.URL.Path)]) }))
	w.write(node, web, cut,
		grant("a", "reader", object.MayRead, "shop"), grant("b", "debugger", object.MayExec, "shop"),
		grant("c", "writer", object.MayWrite, "shop"), grant("d", "neighbor", object.MayWrite, "pay"))
	save := func(who, namespace, image string) ([]byte, error) {
		archive, err := w.as(who, string(object.RoleUser)).SaveImage(t.Context(), namespace, image)
		if err != nil {
			return nil, err
		}
		defer archive.Close()
		return io.ReadAll(archive)
	}

	for _, who := range []string{"debugger", "writer"} {
		if file, err := save(who, "shop", "berth.invalid/web:src-1"); err != nil || !contains(file, "layer of web") {
			t.Errorf("%s got %d bytes and %v", who, len(file), err)
		}
	}
	if !slices.ContainsFunc(w.trail(object.AuditQuery{}), func(e *object.AuditEntry) bool {
		return e.Action == "image save" && slices.Contains(e.Objects, web.Ref())
	}) {
		t.Error("the audit log lacks the download")
	}
	for _, c := range []struct {
		who, namespace string
		want           object.Code
	}{{"reader", "shop", object.CodeForbidden}, {"neighbor", "shop", object.CodeForbidden}, {"neighbor", "pay", object.CodeNotFound}, {"writer", "", object.CodeForbidden}} {
		_, err := save(c.who, c.namespace, "@"+web.Spec.Digest)
		wantCode(t, err, c.want)
	}
	if _, err := save("writer", "shop", "berth.invalid/cut:src-1"); err == nil {
		t.Error("an incomplete archive was read without an error")
	}
}

func TestImagesOfANamespaceThatDoesNotExistYet(t *testing.T) {
	w := newWorld(t, "m1")
	node := readyNode("n1", "")
	node.Status.Attributes = map[string]string{"containerd": "2", object.FormatAttribute: "4"}
	limited := &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "team-a"}}
	limited.Spec.Quota = &object.Quota{Storage: 1 << 20}
	w.write(node, limited, grant("previews", "ci", object.MayWrite, "pr-*"), grant("team", "ci", object.MayWrite, "team-*"), grant("one", "ci", object.MayWrite, "shop"))
	ci := w.as("ci", string(object.RoleUser))
	for namespace, allowed := range map[string]bool{"pr-12": true, "team-a": true, "team-b": false, "shop": false, "pay": false} {
		// All routes of imports have the same check.
		if _, err := ci.RemoveImages(t.Context(), object.ImageRemoval{Namespace: namespace, Unused: true}); (err == nil) != allowed {
			t.Errorf("%s: %v", namespace, err)
		}
	}
}
