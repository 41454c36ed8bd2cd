package object

import "slices"

// CauseRevert is the cause of revisions that put back what a failed revision has changed.
const CauseRevert = "revert"

// Sequence joins revisions of several stacks that were committed together. The stacks roll one
// after another, unless their plan has a Parallelism. All of them become healthy together, when the last
// one has rolled, or all are reverted. The fields are names of revisions.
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

// noteNeeds gives the revisions of a plan whose stacks roll side by side the earlier ones that they wait for.
func noteNeeds(p *Plan, revisions []*Revision) {
	if p.Parallelism < 2 {
		return
	}
	earlier := map[string]string{}
	for _, r := range revisions {
		for _, stack := range p.Needs[r.Spec.Stack] {
			if name, ok := earlier[stack]; ok {
				r.Spec.Needs = append(r.Spec.Needs, name)
			}
		}
		r.Spec.Parallelism, earlier[r.Spec.Stack] = p.Parallelism, r.Name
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
// now, and reads an output of another that the restore changes. The stacks keep the order of the plan.
func joinDependents(parts []*Plan, revisions []*Revision) {
	at, groups := map[string]int{}, make([][]int, len(parts))
	for i, p := range parts {
		at[p.Stack], groups[i] = i, []int{i}
	}
	for i, p := range parts {
		if !slices.ContainsFunc(p.Changes, func(c PlannedChange) bool { return !c.Before.IsZero() }) {
			continue
		}
		for _, u := range slices.Concat(p.Uses, p.UsedBefore) {
			if j, ok := at[u.Stack]; ok && groups[i][0] != groups[j][0] && len(parts[j].OutputChanges[u.Name].Actions) > 0 {
				both := slices.Concat(groups[i], groups[j])
				for _, k := range both {
					groups[k] = both
				}
			}
		}
	}
	sequences := make([][]*Revision, len(parts))
	for i, group := range groups {
		if len(group) > 1 {
			sequences[group[0]] = append(sequences[group[0]], revisions[i])
		}
	}
	for _, s := range sequences {
		joinSequence(s)
	}
}
