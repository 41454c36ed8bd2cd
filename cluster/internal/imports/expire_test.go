package imports

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var shop = object.Ref{Kind: object.KindNamespace, Name: "shop"}

// keeper returns a keeper whose nodes have pulled their images for the default namespace.
func (w *world) keeper() Keeper {
	describe := func(_ context.Context, _, namespace, ref string) (object.ImageRecordSpec, error) {
		if namespace != "default" {
			return object.ImageRecordSpec{}, &object.Error{Code: object.CodeNotFound}
		}
		repository, digest, _ := strings.Cut(ref, "@")
		content := &object.ImageImport{Repository: repository, Blobs: []object.ImageBlob{{Digest: digest, Size: 10}}}
		return object.ImageRecordSpec{Namespace: namespace, Digest: digest, Import: content}, nil
	}
	return Keeper{Service: &w.Service, Describe: describe}
}

func (w *world) create(o object.Object) {
	w.write(func(_ *state.Snapshot, c *object.Changeset) { c.Create(o) })
}

func (w *world) delete(r object.Ref) {
	w.write(func(v *state.Snapshot, c *object.Changeset) {
		o, _ := v.Get(r)
		c.Delete(o)
	})
}

func deploymentOf(namespace, ref string) *object.Deployment {
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: namespace, Name: "web"}}
	d.Spec.Pod.Containers = []object.Container{{Name: "web", Image: ref}}
	return d
}

func revisionOf(o object.Object, phase object.RevisionPhase, at time.Time) *object.Revision {
	return &object.Revision{
		Meta:   object.Meta{Kind: object.KindRevision, Name: "a-1", Stack: "a"},
		Spec:   object.RevisionSpec{Stack: "a", Number: 1, Time: at, Changes: []object.RevisionChange{{Ref: o.Ref(), After: object.Any{Object: o}}}},
		Status: object.RevisionStatus{Phase: phase},
	}
}

// Each case imports an image into the namespace shop, which does not exist yet. The records are collected after each step.
func TestLifetimeOfAnImport(t *testing.T) {
	const built, named = "berth.invalid/web:src-1", "localhost/web:1"
	for _, c := range []struct{ name, tag, steps, want string }{
		{"a build waits for its apply", built, "hour", "tagged"},
		{"a build was never applied", built, "declare day", "deleted"},
		{"a build runs", built, "declare run day", "tagged"},
		{"a rollback needs a build", built, "declare retain day day day", "tagged"},
		{"a build has left the history", built, "declare retain forget", "deleted"},
		{"an output names a build", built, "declare output day", "tagged"},
		{"a named image has left the history", named, "declare retain forget day", "tagged"},
		{"the namespace is deleted", named, "declare delete", "revoked"},
		{"its stack is destroyed", named, "declare retain delete destroy day", "untagged"},
		{"its stack was destroyed long ago", named, "declare retain delete destroy day day day", "revoked"},
		{"a rollback creates the namespace again", named, "declare retain delete declare", "untagged"},
		{"another stack takes the name", named, "declare retain delete take", "revoked"},
		{"the first apply is reverted", named, "begin declare delete", "tagged"},
		{"only the declaration changes hands", named, "declare run delete take", "tagged"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, "a")
			web := deploymentOf("shop", c.tag+"@"+image)
			declare := func(stack string) {
				w.create(&object.Namespace{Meta: object.Meta{Kind: shop.Kind, Name: shop.Name, Stack: stack}})
			}
			stack := object.Meta{Kind: object.KindStack, Name: "a"}
			steps := map[string]func(){
				"hour":    func() { w.now = w.now.Add(time.Hour) },
				"day":     func() { w.now = w.now.Add(25 * time.Hour) },
				"declare": func() { declare("a") },
				"take":    func() { declare("b") },
				"delete":  func() { w.delete(shop) },
				"run":     func() { w.create(web) },
				"begin":   func() { w.create(revisionOf(web, object.RevisionRunning, w.now)) },
				"retain":  func() { w.create(revisionOf(web, object.RevisionHealthy, w.now)) },
				"forget":  func() { w.delete(object.Ref{Kind: object.KindRevision, Name: "a-1"}) },
				"destroy": func() {
					w.create(&object.Stack{Meta: stack, Spec: object.StackSpec{Revision: 1}, Status: object.StackStatus{Destroyed: 1}})
				},
				"output": func() {
					w.create(&object.Stack{Meta: stack, Spec: object.StackSpec{Outputs: map[string]object.Output{"image": {Value: c.tag}}}})
				},
			}
			w.create(object.NewImageRecord(object.ImageRecordSpec{Namespace: "shop", Digest: image, Import: &object.ImageImport{Tags: []string{c.tag}}}, w.now))
			for step := range strings.FieldsSeq(c.steps) {
				steps[step]()
				if err := w.keeper().collect(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			got := "tagged"
			switch r := w.State().ImageRecord("shop", "@"+image); {
			case r == nil && w.dropped == "shop":
				got = "revoked"
			case r == nil:
				got = "deleted"
			case len(r.Spec.Import.Tags) == 0:
				got = "untagged"
			}
			if got != c.want {
				t.Errorf("the image is %s, want %s", got, c.want)
			}
		})
	}
}

func TestARemovedNodeHasNoCopy(t *testing.T) {
	w := newWorld(t, "a", "a", "a")
	w.wantCopies("n1", "n2", "n3")
	w.delete(object.Ref{Kind: object.KindNode, Name: "n3"})
	if err := w.keeper().collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.wantCopies("n1", "n2")
}

func TestOnlyNewImportsGetAnOwner(t *testing.T) {
	for format, wantOwner := range map[int]bool{4: false, object.Format: true} {
		w := newWorld(t, "a")
		w.create(&object.Namespace{Meta: object.Meta{Kind: shop.Kind, Name: shop.Name}})
		importer := Service{Format: func() int { return format }}
		images := []object.ImageRecordSpec{{Namespace: "shop", Digest: image, Import: &object.ImageImport{Tags: []string{"localhost/web:1"}}}}
		w.write(func(v *state.Snapshot, c *object.Changeset) { Record(v, c, importer.withOwners(v, images)) })
		if err := w.keeper().collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		r := w.State().ImageRecord("shop", "@"+image)
		if hasOwner := r.Spec.Owner.Created != 0; hasOwner != wantOwner || r.Version != r.Created {
			t.Errorf("an import of format %d has the owner %v, and was created at %d and changed at %d", format, r.Spec.Owner, r.Created, r.Version)
		}
	}
}
