package promotion

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// Release is a commit with the digests of its images. A tag whose digest is not known has an empty one.
type Release struct {
	Commit string
	Images map[string]string
	Builds []Build
}

// Write writes the release as a file.
func (r Release) Write(w io.Writer) error { return file{r.Commit, r.Images, r.Builds}.write(w) }

var commitHash = regexp.MustCompile(`^([0-9a-f]{40}|[0-9a-f]{64})$`)

// ReadRelease returns the release in a file that Release.Write has written, or a person has edited.
func ReadRelease(name string) (Release, error) {
	f, err := readFile(name, `{"commit": "HASH", "images": {"IMAGE:TAG": "sha256:…"}}`)
	if err == nil && !commitHash.MatchString(f.Commit) {
		err = errors.New(`"commit" is not the full hash of a commit`)
	}
	if err != nil {
		return Release{}, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("cannot read a release from %s: %v", name, err),
			Hint: "Write the file with berth apply --release-into FILE, in the environment that you promote from."}
	}
	return Release{f.Commit, f.Images, f.Builds}, nil
}

// Evaluated is a release with the desired states that its commit gives in the environment to promote to.
type Evaluated struct {
	Release
	Stacks []plan.Desired
}

// Next returns the release that follows the current one, and false if the candidate has neither another desired
// state nor a new digest. Tags that only the target environment uses keep their digests.
func Next(current, candidate Evaluated) (Release, bool) {
	next := Release{Commit: candidate.Commit, Images: map[string]string{}, Builds: candidate.Builds}
	maps.Copy(next.Images, candidate.Images)
	tags := slices.Collect(maps.Keys(next.Images))
	for _, d := range candidate.Stacks {
		for _, x := range d.Objects {
			tags = append(tags, object.TagsOf(x.Object)...)
		}
	}
	for _, tag := range tags {
		if digest, listed := current.Images[tag]; listed && next.Images[tag] == "" {
			next.Images[tag] = digest
		}
	}
	for tag, digest := range next.Images {
		if was, listed := current.Images[tag]; !listed || was != digest {
			return next, true
		}
	}
	return next, !reflect.DeepEqual(meaning(current.Stacks), meaning(candidate.Stacks))
}

// meaning returns desired states by stack, without what depends on the location of their source code or on the
// time of their evaluation. The plain values of secrets remain in the objects.
func meaning(stacks []plan.Desired) map[string]plan.Desired {
	out := map[string]plan.Desired{}
	for _, d := range stacks {
		d.Source, d.Origin, d.Reads, d.Secrets = object.Source{}, nil, nil, nil
		d.Objects = edited(d.Objects, func(x *plan.Object) { x.Range = nil })
		d.Moves = edited(d.Moves, func(x *plan.Move) { x.Range = nil })
		d.Removals = edited(d.Removals, func(x *plan.Removal) { x.Range = nil })
		d.Imports = edited(d.Imports, func(x *plan.Import) { x.Range = nil })
		out[d.Stack] = d
	}
	return out
}

// edited returns a copy of a list in which edit has changed each element.
func edited[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}
