package plan

import (
	"path"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestMissingMembers(t *testing.T) {
	git := func(repository, dir string) object.Source {
		return object.Source{Directory: path.Join("/checkout", dir), Path: dir, Repository: repository, Commit: "c"}
	}
	plain := func(dir string) object.Source { return object.Source{Directory: dir} }
	joins := func(index uint64, root object.Source, dir string, partial bool) []*object.Revision {
		source := root
		if source.Directory = path.Join(root.Directory, dir); root.Path != "" {
			source.Path = path.Join(root.Path, dir)
		}
		return []*object.Revision{{Meta: object.Meta{Created: index}, Spec: object.RevisionSpec{Cause: "apply", Source: source,
			Membership: object.MembershipJoins, Release: object.Release{Environment: "prod", Source: root, Partial: partial}}}}
	}
	both := func(root object.Source) Members {
		return Members{"web": joins(1, root, "apps/web", false), "db": joins(1, root, "db", false)}
	}
	// Garbage collection has deleted the revision with which the stack joined.
	old := func(revisions []*object.Revision) []*object.Revision {
		revisions[0].Spec.Membership = ""
		return revisions
	}
	stacks := git("one", "stacks")
	for name, c := range map[string]struct {
		members Members
		root    object.Source
		web     string // its directory below the root; the request lacks db
		gone    bool
	}{
		"the same directory":                  {both(stacks), stacks, "apps/web", true},
		"a shallow clone":                     {both(stacks), git("", "stacks"), "apps/web", false},
		"the directory above":                 {both(stacks), git("one", "."), "stacks/apps/web", true},
		"a subdirectory":                      {both(stacks), git("one", "stacks/apps"), "web", false},
		"a name with the same prefix":         {both(stacks), git("one", "stacks/d"), "apps/web", false},
		"another repository":                  {both(stacks), git("two", "stacks"), "apps/web", false},
		"a copy without git":                  {both(plain("/1")), plain("/2"), "apps/web", true},
		"a subdirectory of a copy":            {both(plain("/1")), plain("/2/apps"), "web", false},
		"a subdirectory with the same layout": {both(plain("/1")), plain("/1/new"), "apps/web", false},
		"a directory that has moved":          {Members{"db": joins(1, stacks, "db", false), "web": joins(2, git("one", "infra"), "web", false)}, git("one", "infra"), "web", true},
		"a member from elsewhere":             {Members{"web": joins(1, stacks, "web", false), "db": joins(2, git("two", "stacks"), "db", true)}, stacks, "web", false},
		"an old member from elsewhere":        {Members{"web": joins(1, stacks, "web", false), "db": old(joins(60, git("two", "stacks"), "db", true))}, stacks, "web", false},
		"an old member from here":             {Members{"web": joins(1, stacks, "web", false), "db": old(joins(60, stacks, "db", true))}, stacks, "web", true},
		"a member from a shallow clone":       {Members{"web": joins(1, stacks, "web", false), "db": joins(2, git("", "stacks"), "db", true)}, stacks, "web", false},
		"two shallow clones":                  {both(git("", "stacks")), git("", "stacks"), "apps/web", false},
		"a subdirectory that had all members": {Members{"web": joins(1, stacks, "apps/web", false), "db": joins(2, git("one", "stacks/apps"), "db", true)}, git("one", "stacks/apps"), "web", false},
	} {
		e := Environment{Name: "prod", Source: c.root}
		missing, gone := e.Missing(c.members, nil, map[string]string{"web": path.Join(c.root.Directory, c.web)})
		if len(missing) != 1 || missing[0] != "db" || gone != c.gone {
			t.Errorf("%s: missing %v, gone %t", name, missing, gone)
		}
	}
}
