package object

import "slices"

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
// then its stack gets another revision only if HasRolled.
func (o *Revision) RollsInSequence() bool {
	return !o.Spec.Sequence.IsZero() && o.Spec.Cause != CauseRevert && !o.Status.Phase.Final() && o.Status.Phase != RevisionReverting
}

// HasRolled reports whether the revision has finished its part of a sequence, except for what it removes after the
// other stacks have rolled.
func (o *Revision) HasRolled() bool {
	failed := o.Spec.Aborted != "" || o.Status.Reason != "" || o.Status.Phase == RevisionFailed
	return o.Spec.Cause == causeApply && !o.Status.Rolled.IsZero() && !failed &&
		!slices.ContainsFunc(o.Unwritten(), func(c *RevisionChange) bool { return c.Op != OpDelete && !c.Last })
}

// joinDependents makes a sequence of each group of restored stacks that work only together: one has objects that run
// now, and reads an output of another that the restore changes. A stack comes after those whose outputs it reads.
func joinDependents(parts []*Plan, revisions []*Revision) {
	at, reads, linked := map[string]int{}, map[int][]int{}, map[int][]int{}
	for i, p := range parts {
		at[p.Stack] = i
	}
	for i, p := range parts {
		if !slices.ContainsFunc(p.Changes, func(c PlannedChange) bool { return !c.Before.IsZero() }) {
			continue
		}
		for _, u := range slices.Concat(p.Uses, p.UsedBefore) {
			if j, ok := at[u.Stack]; ok && len(parts[j].OutputChanges[u.Name].Actions) > 0 {
				reads[i], linked[i], linked[j] = append(reads[i], j), append(linked[i], j), append(linked[j], i)
			}
		}
	}
	grouped, ordered := map[int]bool{}, map[int]bool{}
	for i := range parts {
		var group []*Revision
		visitAfter(i, linked, grouped, func(j int) {
			visitAfter(j, reads, ordered, func(k int) { group = append(group, revisions[k]) })
		})
		if len(group) > 1 {
			joinSequence(group)
		}
	}
}

// visitAfter calls f for a vertex that has not been seen, after those that its edges lead to.
func visitAfter(i int, edges map[int][]int, seen map[int]bool, f func(int)) {
	if seen[i] {
		return
	}
	seen[i] = true
	for _, j := range edges[i] {
		visitAfter(j, edges, seen, f)
	}
	f(i)
}
