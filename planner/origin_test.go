package planner

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// originMaps returns config maps of the stack "app", given as NAMESPACE/NAME.
func originMaps(names string) []object.Object {
	var out []object.Object
	for _, x := range strings.Fields(names) {
		namespace, name, _ := strings.Cut(x, "/")
		o := &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Namespace: namespace, Name: name}}
		out = append(out, plan.Declare(o, "app", "", nil))
	}
	return out
}

// originState returns a state with the stack "app", whose first revision was written at index 5.
// The second one records no configuration.
func originState(was object.Source, names string) *state.Snapshot {
	objects := append(originMaps(names), &object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "app"}, Spec: object.StackSpec{Revision: 2}})
	for i, source := range []object.Source{was, {}} {
		objects = append(objects, &object.Revision{
			Meta:   object.Meta{Kind: object.KindRevision, Name: object.RevisionName("app", i+1), Stack: "app"},
			Spec:   object.RevisionSpec{Stack: "app", Number: i + 1, Source: source},
			Status: object.RevisionStatus{Phase: object.RevisionHealthy},
		})
	}
	for _, o := range objects {
		o.Head().Created, o.Head().Version = 5, 5
	}
	return state.Load(9, objects).Snapshot()
}

func TestCheckOrigin(t *testing.T) {
	in := func(directory, namespace string) object.Source {
		return object.Source{Directory: directory, Namespace: namespace}
	}
	git := func(root, path, repository string) object.Source {
		return object.Source{Directory: root + "/" + path, Namespace: "default", Path: path, Repository: repository, Commit: "c1"}
	}
	released := object.Source{Directory: "/r/a/app"}
	releasedGit := object.Source{Directory: "/r/a/app", Commit: "c1"}
	const refused, warned, accepted = object.SeverityError, object.SeverityWarning, object.Severity("")
	for _, c := range []struct {
		name       string
		was, now   object.Source
		has, wants string
		destroy    bool
		want       object.Severity
	}{
		{"another namespace", in("/r/a/app", "a"), in("/r/b/app", "b"), "a/x", "b/x", false, refused},
		{"another namespace at the same path", in("/r/app", "a"), in("/r/app", "b"), "a/x", "b/x", false, refused},
		{"destroy for another namespace", in("/r/a/app", "a"), in("/r/b/app", "b"), "a/x", "b/x", true, refused},
		{"namespaces set by each block", in("/r/a/app", "default"), in("/r/b/app", "default"), "a/x", "b/x", false, refused},
		{"the namespace moves into the berth block", in("/r/app", "default"), in("/r/app", "a"), "a/x", "a/x", false, accepted},
		{"the only object moves to another namespace", in("/r/app", "default"), in("/r/app", "default"), "a/x", "b/x", false, accepted},
		{"a destroyed stack", in("/r/a/app", "a"), in("/r/b/app", "b"), "", "b/x", false, accepted},

		{"no git, nothing in common", in("/r/a/app", "default"), in("/r/b/app", "default"), "default/x", "default/y", false, refused},
		{"no git, destroy with nothing in common", in("/r/a/app", "default"), in("/r/b/app", "default"), "default/x", "default/xy", true, refused},
		{"no git, a copy adds", in("/r/app", "default"), in("/ci/app", "default"), "default/x", "default/x default/y", false, accepted},
		{"no git, a copy removes", in("/r/app", "default"), in("/ci/app", "default"), "default/x default/y", "default/x", false, warned},
		{"a copy of a checkout destroys", git("/r", "a/app", "r1"), in("/ci/app", "default"), "default/x", "default/x", true, warned},
		{"the same directory replaces everything", in("/r/app", "default"), in("/r/app", "default"), "default/x", "default/y", false, accepted},

		{"another path removes", git("/r", "a/app", "r1"), git("/r", "b/app", "r1"), "default/x default/y", "default/x", false, refused},
		{"a moved directory adds", git("/r", "a/app", "r1"), git("/r", "b/app", "r1"), "default/x", "default/x default/y", false, warned},
		{"another repository removes", git("/r", "app", "r1"), git("/s", "app", "r2"), "default/x default/y", "default/x", false, refused},
		{"a rewritten history removes", git("/r", "app", "r1"), git("/r", "app", "r2"), "default/x default/y", "default/x", false, accepted},
		{"another checkout replaces everything", git("/r", "app", "r1"), git("/ci", "app", "r1"), "default/x", "default/y", false, accepted},
		{"a shallow clone removes", git("/r", "app", "r1"), git("/ci", "app", ""), "default/x default/y", "default/x", false, accepted},

		{"released, the same directory", released, in("/r/a/app", "a"), "a/x", "a/y", false, accepted},
		{"released, another checkout", releasedGit, git("/ci", "a/app", "r1"), "default/x", "default/x default/y", false, accepted},
		{"released, another path", releasedGit, git("/r", "b/app", "r1"), "default/x default/y", "default/x", false, refused},
		{"released, another namespace", released, in("/r/b/app", "b"), "a/x", "b/x", false, refused},
		{"released, destroy for another namespace", released, in("/r/b/app", "b"), "a/x", "b/x", true, refused},
		{"released, destroy with namespaces in blocks", released, in("/ci/app", "default"), "a/x", "a/x", true, warned},
		{"applied through the API", object.Source{}, in("/r/app", "a"), "a/x", "a/y", false, accepted},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := originState(c.was, c.has)
			d := plan.Desired{Stack: "app", Destroy: c.destroy, Origin: &plan.Origin{Source: c.now}}
			for _, o := range originMaps(c.wants) {
				if c.destroy {
					d.Origin.Blocks = append(d.Origin.Blocks, o.Ref().Address())
				} else {
					d.Objects = append(d.Objects, plan.Object{Object: o})
				}
			}
			p, diags := Diff(v, d)
			if diags.HasErrors() {
				t.Fatal(diags)
			}
			found, got := CheckOrigin(v, &d, &p), accepted
			if len(found) > 0 {
				got = found[0].Severity
			}
			if got != c.want {
				t.Errorf("got %q, want %q: %v", got, c.want, found)
			}
			if d.Origin = nil; len(CheckOrigin(v, &d, &p)) > 0 {
				t.Error("a request that names its stack is not accepted")
			}
		})
	}
}

func TestTakenSince(t *testing.T) {
	v := originState(object.Source{Directory: "/r/a/app", Namespace: "default"}, "default/x")
	for _, c := range []struct {
		name, directory, namespace string
		base                       int
		index                      uint64
		named, want                bool
	}{
		{name: "both create the stack", directory: "/r/b/app", namespace: "default", index: 4, want: true},
		{name: "for another namespace", directory: "/r/a/app", namespace: "b", index: 4, want: true},
		{name: "from one directory", directory: "/r/a/app", namespace: "default", index: 4},
		{name: "the stack is named", directory: "/r/b/app", namespace: "b", index: 4, named: true},
		{name: "the stack had objects", directory: "/ci/app", namespace: "default", index: 6},
		{name: "no configuration was applied since", directory: "/ci/app", namespace: "b", base: 1, index: 6},
	} {
		p := &object.Plan{Stack: "app", Base: c.base, Index: c.index, Source: object.Source{Directory: c.directory, Namespace: c.namespace, DefaultName: !c.named}}
		if got := TakenSince(v, p); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
