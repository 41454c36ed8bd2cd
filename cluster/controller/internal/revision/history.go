package revision

import (
	"cmp"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// changeHistory is what consecutive revisions of a stack have changed. Its maps are by the
// names that objects had before these revisions.
type changeHistory struct {
	order   []object.Ref
	base    map[object.Ref]object.Any // the object before its first change; zero if there was none
	since   map[object.Ref]uint64     // the index of the revision with that change
	changed map[object.Ref][]*object.RevisionChange
	former  object.FormerNames
	stacks  map[string]bool // of the revisions; there are several in the rollback of an environment
}

// historyOf collects the changes of all waves that some revisions have opened, the oldest first. Reverts, rollbacks
// and restores all find the earlier state with it.
func historyOf(revisions []*object.Revision) *changeHistory {
	isHealthy := func(r *object.Revision) bool { return r.Status.Phase == object.RevisionHealthy }
	h := &changeHistory{base: map[object.Ref]object.Any{}, since: map[object.Ref]uint64{}, changed: map[object.Ref][]*object.RevisionChange{}}
	h.stacks = map[string]bool{}
	for _, r := range revisions {
		h.stacks[r.Spec.Stack] = true
	}
	for n, r := range revisions {
		left := map[object.Ref]object.Any{} // objects that move, by their new names
		for i := range r.Spec.Changes {
			if c := &r.Spec.Changes[i]; !c.To.IsZero() {
				left[c.To] = c.Before
			}
		}
		for i := range r.Spec.Changes {
			c := &r.Spec.Changes[i]
			if c.Retries {
				continue
			}
			// The stored status has no wave that could not even be opened. A pod may be gone before its wave,
			// if a taint of an earlier one has evicted it.
			if c.Wave > r.Status.Wave && !isHealthy(r) && !(c.Ref.Kind == object.KindPod && !c.Before.IsZero() && r.Status.Wave > 0) {
				continue
			}
			if _, known := h.base[c.Ref]; !known {
				h.base[c.Ref], h.since[c.Ref] = h.withFormerInstance(c.Before), r.Created
				h.order = append(h.order, c.Ref)
			} else if c.Leaves != "" && !h.stacks[c.Leaves] && r.Spec.Cause != object.CauseRevert && !slices.ContainsFunc(revisions[n:], isHealthy) { // it goes back to its stack, whatever had its name here before
				h.base[c.Ref], h.since[c.Ref], h.changed[c.Ref] = c.Before, r.Created, nil
			}
			first := h.former.Of(cmp.Or(c.From, c.Ref))
			switch {
			case !c.From.IsZero():
				h.changed[first] = append(h.changed[first], &object.RevisionChange{Wave: c.Wave, Leaves: c.Leaves, Before: left[c.Ref], After: c.After})
			case c.To.IsZero():
				h.changed[first] = append(h.changed[first], c)
			}
		}
		h.former.Add(r)
		h.forgetReturned(r)
	}
	return h
}

// forgetReturned forgets the objects that a revert has given back to other stacks, even if it then failed.
// Those stacks may have changed or released them since.
func (h *changeHistory) forgetReturned(r *object.Revision) {
	if r.Spec.Cause != object.CauseRevert {
		return
	}
	returns := map[object.Ref]bool{}
	for i := range r.Spec.Changes {
		returns[r.Spec.Changes[i].Ref] = r.Spec.Changes[i].Leaves != "" && !h.stacks[r.Spec.Changes[i].Leaves]
	}
	for _, ref := range r.Status.Opened {
		if was := h.base[ref]; returns[ref] && (was.IsZero() || !h.stacks[was.Head().Stack]) {
			delete(h.base, ref)
			delete(h.changed, ref)
		}
	}
	h.order = slices.DeleteFunc(h.order, func(ref object.Ref) bool { _, known := h.base[ref]; return !known })
}

// withFormerInstance returns an object as part of the instance that the revert restores. An earlier
// revision may have moved the instance and ended before it changed the object.
func (h *changeHistory) withFormerInstance(o object.Any) object.Any {
	if o.IsZero() {
		return o
	}
	if first := h.former.Of(o.Head().Instance); !first.IsZero() && first != o.Head().Instance {
		o.Object = o.Clone()
		o.Head().Instance = first
	}
	return o
}

// AsOf returns what a stack declared before some revisions, the newest first, given what it declares now. An object
// that it has taken over since is as it was when it arrived, unless it has given that object back.
func AsOf(now map[object.Ref]object.Object, newer []*object.Revision) map[object.Ref]object.Object {
	newer = slices.Clone(newer)
	slices.Reverse(newer)
	h, out, kept := historyOf(newer), maps.Clone(now), map[object.Ref]bool{}
	for ref := range now {
		kept[h.former.Of(ref)] = true
	}
	for ref, was := range h.base {
		kept[ref] = kept[ref] || slices.ContainsFunc(h.changed[ref], func(c *object.RevisionChange) bool { return c.Op == object.OpDelete })
		if out[ref] = was.Object; was.IsZero() || !h.stacks[was.Head().Stack] && !kept[ref] {
			delete(out, ref)
		}
	}
	return out
}
