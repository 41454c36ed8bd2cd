package plan

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Members has the revisions of each existing stack of an environment, the newest first.
type Members map[string][]*object.Revision

// Missing returns the members that are not among the stacks of a request, which are given with their directories.
// gone reports whether the request would have had all of them if they were still declared. Otherwise, it is for a
// part of the environment and destroys none.
func (e *Environment) Missing(members Members, directories map[string]string) (names []string, gone bool) {
	places := map[string]bool{}
	for _, dir := range directories {
		if rel, ok := relative(e.Source.Directory, dir); ok && (rel != "." || len(members) == 1) {
			places[rel] = true
		}
	}
	var complete uint64 // the last release of the whole environment
	sameRoot, below := false, false
	for _, revisions := range members {
		for _, r := range revisions {
			if e.released(r) && !r.Spec.Release.Partial && r.Created > complete {
				rel, inside := within(r.Spec.Release.Source, e.Source)
				complete, sameRoot, below = r.Created, inside && rel == ".", inside
			}
		}
	}
	for _, revisions := range members {
		sameRoot = sameRoot || !below && slices.ContainsFunc(revisions, func(r *object.Revision) bool { return e.isCopy(r, places) })
	}
	gone = true
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if _, sent := directories[name]; !sent {
			last := e.LastRelease(members[name])
			_, inside := within(e.Source, last.Spec.Source)
			names, gone = append(names, name), gone && (inside || sameRoot && e.joined(members[name]) <= complete)
		}
	}
	return names, gone || e.From == e.Name || e.Destroy && e.Source.Directory == ""
}

// LastRelease returns the revision that shows where the configuration of a member is.
func (e *Environment) LastRelease(newestFirst []*object.Revision) *object.Revision {
	return newestFirst[max(0, slices.IndexFunc(newestFirst, e.released))]
}

func (e *Environment) released(r *object.Revision) bool {
	return r.Spec.Release.Environment == e.Name && r.Spec.Cause == "apply" && r.Spec.Membership != object.MembershipEnds
}

// joined returns the state index at which a stack became a member, or 0 if that revision was deleted.
func (e *Environment) joined(newestFirst []*object.Revision) uint64 {
	for _, r := range newestFirst {
		if e.released(r) && r.Spec.Membership == object.MembershipJoins {
			return r.Created
		}
	}
	return 0
}

// isCopy reports whether a revision was released from a copy of the request's directory. Without git, only the
// places of their stacks show that.
func (e *Environment) isCopy(r *object.Revision, places map[string]bool) bool {
	root := r.Spec.Release.Source
	rel, ok := relative(root.Directory, r.Spec.Source.Directory)
	return e.released(r) && !r.Spec.Release.Partial && (root.Path == "" || e.Source.Path == "") && ok && places[rel]
}

// within returns the path from one directory to another in or below it, which may be in another checkout.
func within(root, dir object.Source) (string, bool) {
	switch {
	case root.Repository != "" && dir.Repository != "" && root.Repository != dir.Repository:
		return "", false
	case root.Path != "" && dir.Path != "":
		return relative(path.Join("/", root.Path), path.Join("/", dir.Path))
	}
	return relative(root.Directory, dir.Directory)
}

func relative(root, dir string) (string, bool) {
	rel, ok := strings.CutPrefix(dir+"/", strings.TrimSuffix(root, "/")+"/")
	return path.Clean("./" + rel), ok && root != "" && dir != ""
}
