package state

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

// pullMark returns the mark of the image pulls of a node, or of an object that waits for them.
func pullMark(of object.Ref) object.Ref {
	return labelMark(object.KindImagePull, of.Namespace, string(of.Kind), of.Name)
}

// assumedMark is set in the forks of AssumeImages.
var assumedMark = object.Ref{Kind: object.KindImagePull, Name: "(assumed)"}

// AssumeImages makes a fork treat all image pulls as instant and successful. A forecast needs that, because it
// chooses the nodes on which the real rollout pulls.
func (s *Store) AssumeImages() {
	s.replaceMarks(assumedMark, nil, []object.Ref{assumedMark})
	s.publish()
}

// AssumesImages reports whether the snapshot is of a fork after AssumeImages.
func (v *Snapshot) AssumesImages() bool {
	for range v.links(v.idx.byMark, assumedMark) {
		return true
	}
	return false
}

// ImagePulls yields the image pulls of a node, or those that an object has requested, ordered by name.
func (v *Snapshot) ImagePulls(of object.Ref) iter.Seq[*object.ImagePull] {
	return func(yield func(*object.ImagePull) bool) {
		if v.Count(object.KindImagePull) == 0 || v.AssumesImages() {
			return
		}
		for r := range v.links(v.idx.byMark, pullMark(of)) {
			if x, ok := Find[*object.ImagePull](v, r); ok && !yield(x) {
				return
			}
		}
	}
}
