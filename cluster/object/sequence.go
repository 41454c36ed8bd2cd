package object

// CauseRevert is the cause of revisions that put back what a failed revision has changed.
const CauseRevert = "revert"

// Sequence joins revisions of several stacks that were committed together. The stacks roll one
// after another. All of them become healthy together, when the last one has rolled, or all are
// reverted. The fields are names of revisions.
//
// Objects are deleted after all stacks have rolled, in the reverse order. The revisions that revert a
// sequence are one themselves, in the same order.
type Sequence struct {
	First    string `json:"first,omitempty"`    // by which the sequence is known
	Previous string `json:"previous,omitempty"` // after which this one rolls
	Next     string `json:"next,omitempty"`
}

// IsZero reports whether the revision is none of a sequence.
func (s Sequence) IsZero() bool { return s == Sequence{} }

// joinSequence makes the revisions a sequence, in their order.
func joinSequence(revisions []*Revision) {
	for i, r := range revisions {
		r.Spec.Sequence.First = revisions[0].Name
		if i > 0 {
			r.Spec.Sequence.Previous = revisions[i-1].Name
			revisions[i-1].Spec.Sequence.Next = r.Name
		}
	}
}

// RollsInSequence reports whether the revision belongs to a sequence that has not ended: until
// then its stack cannot get another revision.
func (o *Revision) RollsInSequence() bool {
	return !o.Spec.Sequence.IsZero() && o.Spec.Cause != CauseRevert && !o.Status.Phase.Final() && o.Status.Phase != RevisionReverting
}
